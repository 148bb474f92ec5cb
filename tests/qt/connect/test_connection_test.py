"""“Test connection”: the steps are listed before the test and filled in as they are made; nothing else is done."""

import asyncio
from collections.abc import AsyncIterator

import pytest
from msgspec.structs import replace
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QApplication, QWidget
from shiboken6 import isValid

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check_results import CheckResult, CheckStep, Outcome
from helios_desktop.core.sources.helios import CHECK_PLAN
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.connect.connection_test import Check, ConnectionTest, check_briefly
from helios_gateway.demo.embedded_gateway import embedded_gateway
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost
from tests.tools.go_gateway.gateway import RealGateway

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)

SUCCESS = CheckResult("", CheckStep.ADDRESS, Outcome.OK, 0.012, "The name is known.")
REFUSED = CheckResult(
    "", CheckStep.TLS, Outcome.FAILED, 2.5, "Nothing listens there.", "Check the port.", Cause.REFUSED
)
SKIPPED = CheckResult("", CheckStep.HTTP, Outcome.SKIPPED, 0.0, "Skipped: “TLS” failed.")
SLOW_CLOCK = CheckResult("", CheckStep.CLOCK, Outcome.NOTE, 0.0, "The clock is 5 s late.", "Set it.")


class Bench:
    """A dialog with fake checks, which yield each result when the test releases it."""

    def __init__(self, host: FakeHost, *, check_one: Check | None = None, known: SavedCluster | None = None) -> None:
        self.host = host
        self.failures: list[BaseException] = []
        self.tasks = Tasks(self.failures.append)
        self.window = QWidget()
        self.dialog = ConnectDialog(
            host.saved_clusters,
            self.window,
            self.tasks,
            known=known,
            only_saves=known is not None,
            check_one=check_one or self._check,
        )
        self.results: asyncio.Queue[CheckResult | BaseException | None] = asyncio.Queue()
        self.asked: list[tuple[ClusterConfig, Address]] = []
        self.ended = 0
        self.may_end = asyncio.Event()
        self.may_end.set()
        self.dialog.show()

    @property
    def test(self) -> ConnectionTest:
        """The part that shows the test."""
        return self.dialog.test

    def row(self, step: CheckStep) -> str:
        """What the row of a step says."""
        return self.dialog.test.rows[step].accessibleName()

    def fill(self, addresses: str = "localhost:8080") -> None:
        """Type all that a test needs."""
        self.dialog.address.setText(addresses)
        self.dialog.username.setText("ops")
        self.dialog.password.setText("s3cret")

    def press(self) -> None:
        """Press the button."""
        self.dialog.test.button.click()

    def give(self, *results: CheckResult | BaseException | None) -> None:
        """Release results; None ends a gateway's check."""
        for result in results:
            self.results.put_nowait(result)

    async def close(self) -> None:
        """Clean up, whatever state the test left."""
        self.may_end.set()
        if isValid(self.dialog):
            self.dialog.close()
        await self.tasks.close()
        self.window.deleteLater()

    async def _check(self, config: ClusterConfig, address: Address) -> AsyncIterator[CheckResult]:
        self.asked.append((config, address))
        try:
            while True:
                result = await self.results.get()
                if isinstance(result, BaseException):
                    raise result
                if result is None:
                    return
                yield replace(result, gateway=address.name)
        finally:
            await self.may_end.wait()  # as a socket that is closed properly
            self.ended += 1


@pytest.fixture
async def bench(qapp: QApplication, host: FakeHost) -> AsyncIterator[Bench]:
    made = Bench(host)
    yield made
    await made.close()
    assert made.failures == []


async def test_steps_are_listed_before_the_test_and_filled_in_while_the_fields_stay_usable(
    bench: Bench, until: Until
) -> None:
    assert bench.row(CheckStep.ADDRESS) == "Address, not tested"
    bench.fill()
    height = bench.dialog.height()
    bench.press()
    await until(lambda: bench.row(CheckStep.ADDRESS) == "Address, testing…")
    bench.give(SUCCESS)
    await until(lambda: bench.row(CheckStep.ADDRESS) == "Address, The name is known., 12\N{NO-BREAK SPACE}ms")
    assert bench.row(CheckStep.TLS) == "TLS, testing…"
    for field in (bench.dialog.address, bench.dialog.password, bench.dialog.name, bench.dialog.accept_button):
        assert field.isEnabled()
    bench.give(SLOW_CLOCK, None)
    await until(lambda: not bench.test.is_running)
    assert "Set it." in bench.test.rows[CheckStep.CLOCK].toolTip()
    assert bench.test.summary.accessibleName() == "This server passed the test"
    assert bench.dialog.height() == height


async def test_only_the_failed_step_is_explained_and_its_field_gets_the_focus(bench: Bench, until: Until) -> None:
    bench.fill()
    bench.press()
    bench.give(SUCCESS, replace(REFUSED, step=CheckStep.CREDENTIALS), SKIPPED, None)
    await until(lambda: not bench.test.is_running)
    failure = bench.test.failure
    assert failure.isVisible()
    assert (failure.cause.text(), failure.advice.text()) == ("Nothing listens there.", "Check the port.")
    assert not bench.test.rows[CheckStep.CREDENTIALS].isVisible()
    assert bench.row(CheckStep.HTTP) == "HTTP, not tested"
    assert bench.dialog.focusWidget() is bench.dialog.password
    failure.copy.click()
    assert "Credentials: failed. Nothing listens there. Check the port." in QGuiApplication.clipboard().text()


async def test_several_gateways_are_tested_one_after_the_other_and_the_first_failure_is_shown(
    bench: Bench, until: Until
) -> None:
    bench.fill("localhost:1\nlocalhost:2\nlocalhost:3")
    bench.press()
    bench.give(SUCCESS, None, SUCCESS, REFUSED, None, SUCCESS, None)
    await until(lambda: not bench.test.is_running)
    assert [address.name for _config, address in bench.asked] == ["localhost:1", "localhost:2", "localhost:3"]
    assert bench.test.title.accessibleName() == "Test of localhost:2"
    assert bench.test.failure.isVisible()
    assert bench.test.summary.accessibleName() == "1 of 3 servers failed: localhost:2"
    assert list(bench.test.results) == ["localhost:1", "localhost:2", "localhost:3"]


@pytest.mark.parametrize("how", ["address", "username", "password", "token", "ca_file"])
async def test_changing_a_field_clears_the_results(bench: Bench, until: Until, how: str) -> None:
    bench.fill()
    bench.press()
    bench.give(SUCCESS)
    await until(lambda: bool(bench.test.results.get("localhost:8080")))
    match how:
        case "address":
            bench.dialog.address.setText("localhost:8081")
        case "username":
            bench.dialog.username.setText("x")
        case "password":
            bench.dialog.password.setText("x")
        case "token":
            bench.dialog.more.token.setText("x")
        case _:
            bench.dialog.more.ca_file.setText("x")
    assert bench.row(CheckStep.ADDRESS) == "Address, not tested"
    await until(lambda: bench.ended == 1)
    assert not bench.test.is_running


async def test_cancelled_test_ends_its_check_and_keeps_what_it_found(bench: Bench, until: Until) -> None:
    bench.fill()
    bench.press()
    bench.give(SUCCESS)
    await until(lambda: bool(bench.test.results.get("localhost:8080")))
    assert bench.test.button.text() == "Cancel test"
    bench.press()
    await until(lambda: bench.ended == 1)
    assert bench.test.summary.accessibleName() == "Test cancelled."
    assert "The name is known." in bench.row(CheckStep.ADDRESS)
    bench.press()
    bench.give(None)
    await until(lambda: bench.ended == 2)
    assert bench.row(CheckStep.ADDRESS) == "Address, not tested"


@pytest.mark.parametrize("how", ["reject", "accept", "close"])
async def test_closing_the_dialog_ends_the_check_which_may_outlive_it(bench: Bench, until: Until, how: str) -> None:
    bench.fill()
    bench.press()
    bench.give(SUCCESS)
    await until(lambda: bool(bench.test.results.get("localhost:8080")))
    bench.may_end.clear()
    match how:
        case "reject":
            bench.dialog.reject()
        case "accept":
            bench.dialog.accept()
        case _:
            bench.dialog.close()
    assert not bench.dialog.isVisible()
    bench.dialog.deleteLater()
    await until(lambda: not isValid(bench.dialog))
    assert bench.ended == 0
    bench.may_end.set()
    await until(lambda: bench.ended == 1)


async def test_a_test_saves_nothing_and_does_not_connect(bench: Bench, until: Until) -> None:
    bench.fill()
    bench.dialog.name.setText("prod")
    bench.press()
    bench.give(SUCCESS, None)
    await until(lambda: not bench.test.is_running)
    assert bench.dialog.isVisible()
    assert bench.dialog.answer is None
    assert bench.host.saved_clusters.list() == ()
    ((config, _address),) = bench.asked
    assert (config.credentials.username, config.credentials.password) == ("ops", "s3cret")


async def test_invalid_input_is_reported_beside_its_field_and_not_tested(bench: Bench) -> None:
    bench.press()
    assert bench.dialog.address_error.isVisible()
    bench.dialog.address.setText("localhost:8080")
    bench.press()
    assert "Enter a username" in bench.dialog.error.text()
    assert bench.asked == []


async def test_a_saved_cluster_is_tested_with_the_secret_that_is_typed(qapp: QApplication, host: FakeHost) -> None:
    known = SavedCluster(id="p1", name="prod", addresses=("localhost:8080",), username="ops")
    bench = Bench(host, known=known)
    bench.press()
    assert "enter the password or a token" in bench.dialog.error.text()
    bench.dialog.password.setText("s3cret")
    bench.press()
    assert bench.test.is_running
    await bench.close()


async def test_an_internal_error_ends_the_test_and_is_reported(
    qapp: QApplication, host: FakeHost, until: Until
) -> None:
    bench = Bench(host)
    bench.fill()
    bench.press()
    bench.give(ValueError("a fault of ours"))
    await until(lambda: not bench.test.is_running)
    assert bench.test.summary.accessibleName() == "The test did not finish."
    await until(lambda: [str(failure) for failure in bench.failures] == ["a fault of ours"])
    await bench.close()


async def test_a_real_gateway_passes_all_steps(qapp: QApplication, host: FakeHost, until: Until) -> None:
    async with embedded_gateway(seed=4) as gateway:
        bench = Bench(host, check_one=check_briefly)
        bench.fill(gateway.url)
        bench.dialog.username.setText(gateway.username)
        bench.dialog.password.setText(gateway.password)
        bench.press()
        await until(lambda: not bench.test.is_running)
        assert bench.test.summary.accessibleName() == "This server passed the test"
        assert {result.step for result in bench.test.results[gateway.url.removeprefix("http://")]} == set(CHECK_PLAN)
        assert gateway.password not in bench.test.details
        await bench.close()
        assert bench.failures == []


async def test_closing_the_dialog_during_a_test_does_the_real_gateway_no_harm(
    qapp: QApplication, host: FakeHost, until: Until
) -> None:
    async with RealGateway(first_status_s=0.2) as gateway:  # which fails this test if it would have died of it
        bench = Bench(host, check_one=check_briefly)
        bench.fill(gateway.url)
        bench.dialog.username.setText("admin")
        bench.dialog.password.setText("admin123")
        bench.press()
        await until(lambda: any(one.step is CheckStep.SOCKET for one in next(iter(bench.test.results.values()), ())))
        assert gateway.sockets
        await bench.close()
        await until(lambda: not gateway.sockets)
        assert bench.failures == []
