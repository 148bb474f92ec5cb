"""Tests for the Connect dialog's connection check: its results, and when Connect closes the dialog."""

import asyncio
from collections.abc import AsyncIterator, Callable

import pytest
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QApplication, QWidget
from shiboken6 import isValid

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.connection_check.cluster import ClusterCheck
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.check_results import CheckStep
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.demo.embedded_gateway import embedded_gateway
from helios_desktop.etcd.connection_types import ETCD
from helios_desktop.qt.connect.check_runner import RunCheck
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.connect.stored_credentials import StoredCredentials
from helios_system.tasks import Tasks
from tests.support.go_gateway.gateway import FakeGoGateway
from tests.support.go_gateway.mode import Mode
from tests.support.qt import user
from tests.support.qt.connection_checks import add_results
from tests.support.qt.fakes import FakeHost
from tests.support.waiting import until


class DialogDriver:
    """A Connect dialog with a scripted check, which gets results from `report` and runs until `finish_check`."""

    def __init__(self, host: FakeHost, *, run_check: RunCheck | None = None, known: SavedCluster | None = None) -> None:
        self.host = host
        self.failures: list[BaseException] = []
        self.tasks = Tasks(self.failures.append)
        self.window = QWidget()
        self.dialog = ConnectDialog(
            host.saved_clusters,
            self.window,
            self.tasks,
            known=known,
            stored_credentials=None if known is None else StoredCredentials(Credentials()),
            run_check=run_check or self._run,
        )
        self.form, self.test = self.dialog.form, self.dialog.test
        self.checks_started = self.checks_ended = 0
        self._end = asyncio.Event()
        self.dialog.show()

    def fill(self, addresses: str = "localhost:8080", login: tuple[str, str] = ("ops", "s3cret")) -> None:
        """Fill in the required fields."""
        self.form.address.setText(addresses)
        self.form.username.setText(login[0])
        self.form.password.setText(login[1])

    def report(self, server: int, step: CheckStep | None = None, failure: Failure | None = None) -> None:
        """Report results for the server at this index: success, or `failure` at `step`."""
        assert self.test.check is not None
        add_results(self.test.check, self.test.check.config.addresses[server], step, failure)

    async def finish_check(self) -> None:
        """Finish the running check and wait for the dialog to notice."""
        self._end.set()
        await until(lambda: not self.test.is_running)
        self._end.clear()

    async def close(self) -> None:
        """Close the dialog if it still exists, and cancel its tasks."""
        if isValid(self.dialog):
            self.dialog.close()
        await self.tasks.close()
        self.window.deleteLater()

    async def _run(self, _check: ClusterCheck) -> None:
        self.checks_started += 1
        try:
            await self._end.wait()
        finally:
            self.checks_ended += 1


@pytest.fixture
async def driver(qapp: QApplication, host: FakeHost) -> AsyncIterator[DialogDriver]:
    driver = DialogDriver(host)
    yield driver
    await driver.close()
    assert driver.failures == []


async def test_check_then_connect(driver: DialogDriver) -> None:
    assert driver.test.verdict.isHidden()
    assert len(driver.test.summary.steps) == 0

    driver.fill()
    user.scroll_and_click(driver.test.button)
    assert driver.test.verdict.title.text() == "Testing…"
    assert driver.test.button.text() == "Cancel test"

    # A successful check does not save the cluster.
    driver.report(0)
    await driver.finish_check()
    driver.form.name.setText("prod")
    assert driver.test.verdict.title.text() == "Ready to connect"
    assert driver.test.button.text() == "Test again"
    assert driver.host.saved_clusters.list() == ()

    # Connect saves it without repeating the check.
    driver.dialog.accept()
    assert driver.dialog.isVisible() is False
    assert driver.checks_started == 1
    assert len(driver.host.saved_clusters.list()) == 1


async def test_connect_lists_failed_addresses(driver: DialogDriver) -> None:
    driver.fill("localhost:1 localhost:2 localhost:3")

    # The dialog stays open while results are pending.
    driver.dialog.accept()
    driver.report(0)
    assert driver.dialog.isVisible() is True
    assert driver.dialog.accept_button.text() == "Connect now"

    driver.report(1, CheckStep.ADDRESS, Failure(Cause.REFUSED))
    driver.report(2, CheckStep.LOGIN, Failure(Cause.NOT_HELIOS))
    await driver.finish_check()
    assert "localhost:2" in driver.test.verdict.detail.text()
    assert "localhost:3" in driver.test.verdict.detail.text()

    user.click(driver.dialog.anyway_button)
    assert driver.dialog.answer is not None


async def test_saved_address_down_does_not_block(qapp: QApplication, host: FakeHost) -> None:
    driver = DialogDriver(host, known=SavedCluster(id="p1", name="prod", addresses=("localhost:1",)))
    driver.fill("localhost:1 localhost:2")

    user.click(driver.dialog.accept_button)
    driver.report(0, CheckStep.ADDRESS, Failure(Cause.REFUSED))
    driver.report(1)

    assert driver.dialog.answer is not None
    await driver.close()


async def test_wrong_password_keeps_dialog_open(driver: DialogDriver) -> None:
    driver.fill()
    driver.form.name.setText("prod")

    driver.dialog.accept()
    driver.report(0, CheckStep.LOGIN, Failure(Cause.BAD_CREDENTIALS))
    await driver.finish_check()
    assert driver.test.verdict.title.text() == "Login failed"
    assert driver.dialog.focusWidget() is driver.form.password

    user.scroll_and_click(driver.test.copy)
    assert "Login: failed. Login failed" in QGuiApplication.clipboard().text()

    # The rejected password is not sent again.
    driver.dialog.accept()
    assert "just refused" in driver.form.rows["password"].note.text()
    assert driver.dialog.isVisible() is True
    assert driver.test.is_running is False
    assert driver.host.saved_clusters.list() == ()

    driver.form.password.setText("right")
    driver.dialog.accept()
    driver.report(0)
    assert driver.dialog.answer is not None


async def test_one_refused_login_can_be_tested_again(driver: DialogDriver) -> None:
    driver.fill("localhost:8080,localhost:8081")
    driver.dialog.accept()
    driver.report(1, CheckStep.LOGIN, Failure(Cause.BAD_CREDENTIALS))
    driver.report(0)
    await driver.finish_check()
    assert driver.dialog.anyway_button.isVisible()

    driver.dialog.accept()
    user.click(driver.test.button)

    assert driver.test.is_running


async def test_connect_anyway_during_outage(driver: DialogDriver) -> None:
    driver.fill("localhost:2379", ("", ""))

    driver.dialog.accept()
    driver.report(0, CheckStep.ADDRESS, Failure(Cause.REFUSED))
    await driver.finish_check()
    assert driver.dialog.isVisible() is True

    # Enter repeats the test.
    user.press(driver.form.address, "Return")
    assert driver.test.is_running
    driver.report(0, CheckStep.ADDRESS, Failure(Cause.REFUSED))
    await driver.finish_check()
    assert not driver.test.summary.steps, "the verdict already says that the port is closed"

    assert driver.dialog.anyway_button.text() == "Connect anyway"
    user.click(driver.dialog.anyway_button)
    assert driver.dialog.answer is not None


@pytest.mark.slow
@pytest.mark.parametrize(
    "interrupt",
    [
        lambda driver: driver.form.address.setText("localhost:8081"),
        lambda driver: driver.form.password.setText("x"),
        lambda driver: driver.form.ca_file.setText("x"),
        lambda driver: driver.form.choose(ETCD),
        lambda driver: user.click(driver.test.button),
        lambda driver: driver.dialog.reject(),
    ],
)
async def test_edit_or_cancel_aborts_check(driver: DialogDriver, interrupt: Callable[[DialogDriver], None]) -> None:
    """A result that arrives after the check was aborted must not trigger a connection."""
    driver.fill()
    driver.dialog.accept()
    check = driver.test.check
    assert check is not None
    await until(lambda: driver.checks_started == 1)

    interrupt(driver)
    add_results(check, check.config.address)

    assert driver.dialog.answer is None
    assert driver.test.summary.steps == ()
    driver.dialog.deleteLater()
    await until(lambda: driver.checks_ended == 1 and not isValid(driver.dialog))


async def test_saved_cluster_check_needs_password(qapp: QApplication, host: FakeHost) -> None:
    driver = DialogDriver(host, known=SavedCluster(id="p1", name="prod", addresses=("localhost:8080",), username="ops"))

    user.scroll_and_click(driver.test.button)
    assert "enter the password or a token" in driver.form.rows["password"].note.text()

    driver.form.password.setText("s3cret")
    user.scroll_and_click(driver.test.button)
    assert driver.test.is_running
    await driver.close()


async def test_internal_error_is_reported(qapp: QApplication, host: FakeHost) -> None:
    async def fail(_check: ClusterCheck) -> None:
        raise ValueError("a fault of ours")

    driver = DialogDriver(host, run_check=fail)
    driver.fill()

    driver.dialog.accept()

    await until(lambda: [str(failure) for failure in driver.failures] == ["a fault of ours"])
    assert driver.test.verdict.title.text() == "The test did not finish"
    await driver.close()


async def test_real_gateway_check_lists_members(
    qapp: QApplication, host: FakeHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("helios_desktop.core.connection_check.cluster._is_complete", lambda state: state.health.members)
    async with embedded_gateway(seed=4) as gateway:
        driver = DialogDriver(host, run_check=ClusterCheck.run)
        driver.fill(gateway.url, (gateway.username, gateway.password))

        user.scroll_and_click(driver.test.button)
        await until(lambda: not driver.test.is_running)

        assert driver.test.verdict.title.text() == "Ready to connect"
        assert sorted(row.name for row in driver.test.summary.members) == ["node1", "node2", "node3"]
        await driver.close()
        assert driver.failures == []


@pytest.mark.slow
@pytest.mark.parametrize("mode", [Mode.RAFT_OFF, Mode.RAFT_DISABLED])
async def test_gateway_without_raft_keeps_dialog_open(qapp: QApplication, host: FakeHost, mode: Mode) -> None:
    async with FakeGoGateway(mode=mode) as gateway:
        driver = DialogDriver(host, run_check=ClusterCheck.run)
        driver.fill(gateway.url, ("admin", "admin123"))

        driver.dialog.accept()
        await until(lambda: driver.dialog.answer is not None or not driver.test.is_running)

        assert driver.dialog.answer is None
        assert "Raft is not enabled" in driver.test.summary.title
        await driver.close()


@pytest.mark.slow
async def test_early_close_does_not_crash_go_gateway(qapp: QApplication, host: FakeHost) -> None:
    async with FakeGoGateway(first_status_s=0.2) as gateway:  # fails on exit if an early disconnect crashed it
        driver = DialogDriver(host, run_check=ClusterCheck.run)
        driver.fill(gateway.url, ("admin", "admin123"))
        user.scroll_and_click(driver.test.button)
        await until(lambda: bool(gateway.sockets))

        await driver.close()

        await until(lambda: not gateway.sockets)
        assert driver.failures == []
