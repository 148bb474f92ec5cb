"""The lanes with the leaders and roles over time: one lane with names in it, or one per node."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace
from PySide6.QtCore import QPointF, QRectF
from PySide6.QtGui import QPainter

from helios_desktop.core.cluster.event_log import EventLog
from helios_desktop.core.cluster.health import LOST, ClusterHealth, MemberHealth, Reachability
from helios_desktop.core.cluster.role_history import (
    LeadershipInterval,
    RoleInterval,
    leadership_intervals,
    role_intervals,
)
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.formatting import TimeStyle, count_text, date_time_text, duration_text
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_desktop.core.model.report import Role
from helios_desktop.qt.graphs.history import Period
from helios_desktop.qt.graphs.painting import draw_dashes, draw_hatch, draw_horizontal_line, draw_text, text_width
from helios_desktop.qt.graphs.time_axis import TimeScale
from helios_desktop.qt.style.icons import ROLE_SYMBOLS, draw_symbol
from helios_desktop.qt.style.measures import Measures
from helios_desktop.qt.style.theme import Theme, role_word
from helios_desktop.qt.wording.leaders import leadership_text

_BY_SEVERITY: Final = (Role.CANDIDATE, Role.LEADER, Role.UNKNOWN, Role.LEARNER, Role.FOLLOWER)
"""If several roles share one pixel, a lost member is drawn, or else the first role in this order."""
_LANE_ORDER: Final = (Role.LEADER, Role.CANDIDATE, Role.FOLLOWER, Role.UNKNOWN, Role.LEARNER)
_MIN_LOST_PX: Final = 3.0
_GAP_PX: Final = 8.0
_LABELLED_LANE_PX: Final = 28
"""Lanes of at least this height have captions."""


class Lane(NamedTuple):
    """A node's present state, and its roles, oldest first."""

    node: str
    role: Role
    is_lost: bool
    roles: Sequence[RoleInterval]


class Box(NamedTuple):
    """A role in pixels."""

    left: float
    right: float
    interval: RoleInterval


class Lanes:
    """What the lanes show. Call `update` before the other methods."""

    def __init__(self) -> None:
        self.lanes: Sequence[Lane] = ()
        self.leads: Sequence[LeadershipInterval] = ()
        self._scale = TimeScale(0, 1, 1)
        self._gaps: Sequence[tuple[float, float]] = ()
        self._missing_periods: Sequence[tuple[float, float]] = ()

    def update(self, periods: Sequence[Period], health: ClusterHealth, scale: TimeScale) -> None:
        """Compute the lanes for this time range."""
        self._scale = scale
        self._gaps = [
            (scale.clip(before.until_ns), scale.clip(after.since_ns))
            for before, after in pairwise(periods)
            if after.since_ns - before.until_ns > STATUS_PERIOD_NS
        ]
        self._missing_periods = [
            (scale.clip(blind.since_ns), scale.clip(period.until_ns if blind.until_ns is None else blind.until_ns))
            for period in periods
            for blind in period.state.blind_spans
            if blind.since_ns < period.until_ns
        ]
        self.leads = [lead for period in periods for lead in _leads_of(period, scale)]
        names = {name for period in periods for name in _nodes_of(period, scale)}
        lanes = [_lane(name, periods, health) for name in names]
        self.lanes = sorted(lanes, key=lambda lane: (not lane.is_lost, _LANE_ORDER.index(lane.role), lane.node))

    def paint_leader(self, painter: QPainter, theme: Theme, measures: Measures, *, is_past: bool) -> None:
        """Draw one lane with the names of the leaders. The origin is at its left end, in its middle."""
        self._paint_gaps(painter, theme, measures.lane)
        line = theme.text_tertiary if is_past else theme.accent
        named: str | None = None
        end = 0.0
        for lead in self.leads:
            left, right = (self._scale.clip(at_ns) for at_ns in (lead.since_ns, lead.until_ns))
            if right <= left and lead.is_known and lead.leader is not None:
                continue
            if lead.leader is None:
                if lead.is_known:
                    right = max(right, left + _MIN_LOST_PX)
                    draw_horizontal_line(painter, left, 0, right - left, theme.critical, 3)
                elif right - left > 1:
                    draw_hatch(painter, QRectF(left, -measures.lane / 2, right - left, measures.lane), theme.mark)
                end = right
                continue
            left = max(left, end)
            width = text_width(lead.leader, measures.body)
            has_room = right - left > width + 3 * _GAP_PX
            if lead.leader != named and has_room:
                left += _GAP_PX if left else 0
                draw_text(painter, left, 0, lead.leader, theme.text, measures.body)
                left += width + _GAP_PX + 2
            draw_horizontal_line(painter, left, 0, max(0.0, right - left), line, 3)
            # A line without a name would otherwise seem to belong to the leader before.
            named, end = lead.leader if has_room or lead.leader == named else None, right

    def paint_node(
        self, painter: QPainter, theme: Theme, measures: Measures, lane: Lane, *, is_past: bool, has_captions: bool
    ) -> None:
        """Draw the lane of one node. The origin is at its left end, in its middle.

        has_captions: write the roles into the lane, regardless of its height
        """
        self._paint_gaps(painter, theme, measures.lane / 2)
        has_captions = has_captions or measures.lane >= _LABELLED_LANE_PX
        for box in boxes(lane.roles, self._scale):
            left, width = box.left, box.right - box.left
            match box.interval.role:
                case _ if box.interval.reachability in LOST:
                    draw_horizontal_line(painter, left, 0, width, theme.critical, 3)
                case Role.LEADER:
                    words = _with_term("leader", box.interval.term) if has_captions else ""
                    left = _draw_caption(painter, theme, measures, words, left, width)
                    line = theme.text_tertiary if is_past else theme.accent
                    draw_horizontal_line(painter, left, 0, box.right - left, line, 3)
                case Role.CANDIDATE:
                    draw_dashes(painter, left, 0, width, theme.warning, 2)
                case Role.UNKNOWN if box.interval.reachability is Reachability.UNKNOWN:
                    area = QRectF(left, -measures.lane / 4, width, measures.lane / 2)
                    draw_hatch(painter, area, theme.mark)
                case _:
                    draw_horizontal_line(painter, left, 0, width, theme.mark)
        for left, right in self._missing_periods:
            if right - left > 1:
                area = QRectF(left, -measures.lane / 4, right - left, measures.lane / 2)
                painter.fillRect(area, theme.background)
                draw_hatch(painter, area, theme.mark)

    def _paint_gaps(self, painter: QPainter, theme: Theme, height: float) -> None:
        """Hatch the times in which this program did not run."""
        for left, right in self._gaps:
            draw_hatch(painter, QRectF(left, -height / 2, right - left, height), theme.mark)

    def paint_name(
        self, painter: QPainter, theme: Theme, measures: Measures, lane: Lane, middle: float, *, is_past: bool
    ) -> None:
        """Write the name of a node and its role's symbol into the gutter."""
        symbol, colour = (
            ("cross", theme.critical) if lane.is_lost else (ROLE_SYMBOLS[lane.role], theme.role_colour(lane.role))
        )
        draw_symbol(painter, symbol, QPointF(8, middle), theme.text_tertiary if is_past else colour)
        room = measures.gutter - 24 - _GAP_PX
        draw_text(painter, 24, middle, lane.node, theme.text_secondary, measures.body, max_width=room)

    def tip(self, node: str | None, at_ns: int, times: TimeStyle) -> str:
        """Return the role of a node at a time, or the leader at that time if `node` is None."""
        if node is None:
            lead = self._lead_at(at_ns)
            if lead is None:
                return ""
            # An outage has one duration, which its text has already.
            return f"{leadership_text(lead)}\n{_range_text(lead, times, has_duration=lead.outage is None)}"
        interval = self._role_at(node, at_ns)
        if interval is None:
            return ""
        return f"{node}: {_role_text(interval)}\n{_range_text(interval, times)}"

    def start_ns(self, node: str | None, at_ns: int) -> int | None:
        """Return when the role or the leadership at that time began."""
        found = self._lead_at(at_ns) if node is None else self._role_at(node, at_ns)
        return None if found is None else found.since_ns

    def rows(self) -> Iterator[tuple[float, str, str]]:
        """Yield the roles in the time range as a table: seconds since the epoch, node, role."""
        for lane in self.lanes:
            for one in lane.roles:
                if one.since_ns < self._scale.until_ns and one.until_ns > self._scale.since_ns:
                    yield one.since_ns / 1e9, lane.node, _role_text(one)

    def _lead_at(self, at_ns: int) -> LeadershipInterval | None:
        return next((one for one in self.leads if one.since_ns <= at_ns < one.until_ns), None)

    def _role_at(self, node: str, at_ns: int) -> RoleInterval | None:
        lane = next((lane for lane in self.lanes if lane.node == node), None)
        known = () if lane is None else lane.roles
        return next((one for one in known if one.since_ns <= at_ns < one.until_ns), None)


def blind_since_ns(state: ClusterState) -> int | None:
    """Return since when no server has reported anything; None if one does."""
    last = state.blind_spans[-1] if state.blind_spans else None
    return last.since_ns if last is not None and last.until_ns is None else None


def event_at(log: EventLog, at_ns: int, node: str | None) -> int | None:
    """Return the number of the event at exactly this time; None if it is not in memory.

    Of several events, return the most severe one, and then the earliest, because a change precedes its consequences.
    """
    times, _codes = log.columns(log.first)
    numbers = (np.flatnonzero(times == at_ns) + log.first).tolist()
    found = [number for number in numbers if node is None or log[number].node == node]
    return max(found, key=lambda number: (log[number].severity, -number), default=None)


def boxes(roles: Sequence[RoleInterval], scale: TimeScale) -> list[Box]:
    """Return the visible roles, side by side and at least one pixel wide each.

    If several roles share one pixel, the most severe one has it.
    """
    found: list[Box] = []
    end = 0.0
    first = max(0, bisect_right(roles, scale.since_ns, key=lambda one: one.since_ns) - 1)
    for one in roles[first:]:
        if one.since_ns >= scale.until_ns:
            break
        left, right = scale.x_of(one.since_ns), min(float(scale.width_px), scale.x_of(one.until_ns))
        if right > end:
            left = max(left, end)
            end = max(right, left + 1)
            found.append(Box(left, end, one))
        elif found and _precedence(one) < _precedence(found[-1].interval):
            found[-1] = found[-1]._replace(interval=one)
    return found


def _precedence(interval: RoleInterval) -> int:
    return -1 if interval.reachability in LOST else _BY_SEVERITY.index(interval.role)


def _role_text(interval: RoleInterval) -> str:
    if interval.reachability in LOST:
        return interval.reachability.value.capitalize()
    return _with_term(role_word(interval.role), interval.term)


def _nodes_of(period: Period, scale: TimeScale) -> Iterator[str]:
    since_ns = max(scale.since_ns, period.since_ns)
    for name, spans in period.state.role_spans.items():
        if name in period.state.members or spans[-1].since_ns > since_ns:
            yield name


def _lane(name: str, periods: Sequence[Period], health: ClusterHealth) -> Lane:
    roles: list[RoleInterval] = []
    for period in periods:
        own = period.state.role_spans.get(name, ())
        for one in role_intervals(own, period.until_ns):
            since_ns, until_ns = max(one.since_ns, period.since_ns), min(one.until_ns, period.until_ns)
            if until_ns > since_ns:
                roles.append(replace(one, since_ns=since_ns, until_ns=until_ns))
    member = health.members.get(name) or MemberHealth(name)
    return Lane(name, member.role, member.is_lost, roles)


def _leads_of(period: Period, scale: TimeScale) -> Iterator[LeadershipInterval]:
    since_ns, state = max(scale.since_ns, period.since_ns), period.state
    # There can be very many, so only those in the time range are examined.
    led = tuple(one for one in state.leaderships if one.until_ns is None or one.until_ns > since_ns)
    blind = tuple(one for one in state.blind_spans if one.until_ns is None or one.until_ns > since_ns)
    outages = tuple(one for one in state.outages if one.ended_ns is None or one.ended_ns > since_ns)
    visible = replace(state, leaderships=led, blind_spans=blind, outages=outages, now_ns=period.until_ns)
    for lead in leadership_intervals(visible):
        if lead.until_ns > since_ns and lead.since_ns < period.until_ns:
            yield replace(
                lead, since_ns=max(lead.since_ns, period.since_ns), until_ns=min(lead.until_ns, period.until_ns)
            )


def _with_term(text: str, term: int | None) -> str:
    return text if term is None else f"{text}, term {count_text(term)}"


def _range_text(span: LeadershipInterval | RoleInterval, times: TimeStyle, *, has_duration: bool = True) -> str:
    since, until = (date_time_text(at_ns, times, digits=9, with_zone=True) for at_ns in (span.since_ns, span.until_ns))
    return f"{since} to {until}" + (f", {duration_text(span.until_ns - span.since_ns)}" if has_duration else "")


def _draw_caption(painter: QPainter, theme: Theme, measures: Measures, text: str, left: float, width: float) -> float:
    """Write text at the beginning of a line if there is room for it. Return where the line begins."""
    needed = text_width(text, measures.body) + 3 * _GAP_PX
    if not text or needed > width:
        return left
    left += _GAP_PX if left else 0
    return left + draw_text(painter, left, 0, text, theme.text, measures.body) + _GAP_PX
