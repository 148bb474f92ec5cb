"""Which member of which cluster wrote which lines, and what its name is. Pure."""

import re
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice, pairwise
from typing import Final

from helios_desktop.core.model.times import RangeNs
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine
from helios_desktop.etcd.logs.parse.thinning import merge_spans
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag, as_id, read_config, read_entry
from helios_desktop.etcd.logs.timeline.holes import find_holes
from helios_protocol.timestamps import NS

_DISORDER_NS: Final = 3 * NS
"""If the time in a file goes back by more, another log begins there."""
_ROTATION_NS: Final = NS
"""If more time lies between two files of one process, lines can be missing there."""
_RESTART_NS: Final = 900 * NS
"""A file that begins with a start continues the file before it, if at most this time lies between them."""
_MAX_NAME: Final = 63
_SUFFIXES: Final = re.compile(r"(?:[.-](?:log|txt|json|jsonl|journal|out|err|gz|xz|bz2|zst|\d{8,}|old)|\.\d+)+$")
_PUBLISHED_NAME: Final = re.compile(r"Name:(\S+) ")
_URL: Final = re.compile(r"\w{1,8}://[^\s,\"'\]]+")
_PEER_URLS: Final = (
    ("added-peer-id", "added-peer-peer-urls"),
    ("remote-peer-id", "remote-peer-urls"),
    ("recovered-remote-peer-id", "recovered-remote-peer-urls"),
)


@dataclass(slots=True, eq=False)
class MemberLog:
    """All lines of one member, in the order of time and without duplicates.

    Attributes:
        member_id: The member's id. If no line has it, a key that is not an id.
        covered: The times for which its log is there.
        written: The times in which it wrote any line, rounded down to seconds.
        slack_ns: By how much its times can still be wrong after the correction by `offset_ns`.
    """

    member_id: str
    name: str
    host: str
    entries: list[LineEntry]
    covered: list[RangeNs]
    written: list[RangeNs]
    offset_ns: int = 0
    slack_ns: int = 0

    @property
    def lines(self) -> list[LogLine]:
        """The member's lines, with corrected times."""
        return [entry.line for entry in self.entries]

    def covers(self, since_ns: int, until_ns: int) -> bool:
        """Return whether the member's log is there for all of that time."""
        index = bisect_left(self.covered, until_ns, key=lambda span: span[1])
        return index < len(self.covered) and self.covered[index][0] <= since_ns

    def between(self, since_ns: int, until_ns: int) -> Iterator[LineEntry]:
        """Yield the member's entries of that time."""
        for index in range(bisect_left(self.entries, since_ns, key=lambda entry: entry.at_ns), len(self.entries)):
            if self.entries[index].at_ns > until_ns:
                return
            yield self.entries[index]

    def next_written_ns(self, after_ns: int) -> int | None:
        """Return when the member next wrote a line, to the second; None if it wrote none."""
        index = bisect_left(self.written, after_ns, key=lambda span: span[1])
        times = [entry.at_ns for entry in islice(self.between(after_ns, 2**80), 1)]
        if index < len(self.written):
            times.append(max(self.written[index][0], after_ns) + NS - 1)
        return min(times, default=None)

    def last_written_ns(self, before_ns: int) -> int:
        """Return a time at or after which the member wrote its last line before `before_ns`; 0 if there is none."""
        index = bisect_left(self.written, before_ns - NS, key=lambda span: span[0])
        return min(self.written[index - 1][1], before_ns - 2 * NS) if index else 0


@dataclass(slots=True, eq=False)
class ClusterLogs:
    """The logs of one cluster. `names` has all ids that they mention; a replacement has the name of the old member."""

    cluster_id: str
    logs: dict[str, MemberLog]
    names: dict[str, str]
    remarks: list[str]


@dataclass(slots=True, eq=False)
class _Part:
    """Lines of a file that one process wrote."""

    file: LogFile
    follows: "_Part | None" = None
    member_id: str = ""
    cluster_id: str = ""
    name: str = ""
    entries: list[LineEntry] = field(default_factory=list)
    written: list[RangeNs] = field(default_factory=list)
    is_mixed: bool = False

    @property
    def origins(self) -> list[str]:
        """What the part has in common with other parts of its member, the most reliable first."""
        return [f"name {self.name}"] if self.name else _file_origins(self.file)

    @property
    def span(self) -> RangeNs:
        """The time from the part's first line to its last line."""
        times = [entry.at_ns for entry in self.entries]
        first_ns = min(times, default=self.written[0][0])
        last_ns = max(times, default=0)
        if self.written[0][0] + NS <= first_ns:
            first_ns = self.written[0][0] + NS - 1
        return first_ns, max(first_ns, last_ns, self.written[-1][1])


def identify(files: Sequence[LogFile], known: Mapping[str, str] | None = None) -> list[ClusterLogs]:
    """Return the logs per cluster and member, the cluster with most lines first. For `known`, see `read_history`."""
    parts = [part for file in files for part in _split(file) if part.written]
    _adopt(parts)
    clusters = _by_cluster(parts)
    cluster_ids = sorted(clusters, key=lambda cluster_id: _line_count(clusters[cluster_id]), reverse=True)
    return [_cluster_logs(cluster_id, clusters[cluster_id], known or {}) for cluster_id in cluster_ids]


def _line_count(parts: list[_Part]) -> int:
    return sum(len(part.entries) for part in parts)


def _file_origins(file: LogFile) -> list[str]:
    """Return what a file has in common with other files of its member, the most reliable first."""
    origins = {"host": file.host, "file": _SUFFIXES.sub("", file.name)}
    return [f"{kind} {value}" for kind, value in origins.items() if value]


def _split(file: LogFile) -> list[_Part]:
    entries = [read_entry(line) for line in file.lines]
    parts = [_Part(file)]
    latest_ns = 0
    is_mixed = False
    writers = set[str]()
    for entry in entries:
        part = parts[-1]
        if entry.at_ns < latest_ns - _DISORDER_NS:
            parts.append(_Part(file))
            latest_ns = 0
            writers = set()
        elif entry.tag is Tag.START:
            parts.append(_Part(file, follows=part))
        elif entry.own and part.member_id and entry.own != part.member_id:
            parts.append(_Part(file))
            if entry.own in writers or 0 <= entry.at_ns - latest_ns < NS:
                is_mixed = True
        writers.add(entry.own)
        latest_ns = max(latest_ns, entry.at_ns)
        _add(parts[-1], entry)

    if is_mixed:
        parts = _unmix(file, entries)
    _share_seconds(file, parts)
    return parts


def _add(part: _Part, entry: LineEntry) -> None:
    part.entries.append(entry)
    part.member_id = part.member_id or entry.own
    fields = entry.line.fields
    part.cluster_id = part.cluster_id or as_id(fields.get("cluster-id") or fields.get("local-member-cluster-id"))
    if entry.tag is Tag.START:
        part.name = str(fields.get("name", ""))
    elif entry.tag is Tag.PUBLISHED and (match := _PUBLISHED_NAME.search(str(fields.get("local-member-attributes")))):
        part.name = match[1]


def _unmix(file: LogFile, entries: list[LineEntry]) -> list[_Part]:
    """Return a part per member for lines that were sorted into each other. Those without an id could be anyone's."""
    parts: dict[str, _Part] = defaultdict(lambda: _Part(file, is_mixed=True))
    for entry in entries:
        if entry.own:
            _add(parts[entry.own], entry)
    return list(parts.values())


def _share_seconds(file: LogFile, parts: list[_Part]) -> None:
    """Give each part the seconds in which it wrote. If several logs share the file, only its kept lines count."""
    for part in parts:
        kept_seconds = (entry.at_ns // NS * NS for entry in part.entries)
        part.written = merge_spans([(second, second) for second in kept_seconds], NS)
    has_several_logs = any(part.follows is None for part in parts[1:])
    has_overlap = any(
        part.entries and other.entries[0].at_ns < part.entries[-1].at_ns - NS for part, other in pairwise(parts)
    )
    if has_several_logs or has_overlap:
        return

    seconds = sorted((first * NS, last * NS) for first, last in file.seconds)
    index = 0
    for part, following in zip(parts, [*parts[1:], None], strict=True):
        end_ns = None if following is None else following.entries[0].at_ns - NS
        while index < len(seconds) and (end_ns is None or seconds[index][0] <= end_ns):
            first_ns, last_ns = seconds[index]
            if end_ns is not None and last_ns > end_ns:
                part.written.append((first_ns, end_ns // NS * NS))
                seconds[index] = (end_ns // NS * NS + NS, last_ns)
                break
            part.written.append(seconds[index])
            index += 1
        part.written = merge_spans(part.written, NS)


def _adopt(parts: list[_Part]) -> None:
    """Find the members of the parts that have no id: a start that failed early, or a file from a quiet time."""
    for part in parts:
        before = part.follows
        if before is not None and not part.member_id and before.name in {"", part.name}:
            part.member_id = before.member_id
            part.cluster_id = before.cluster_id
    for part in reversed(parts):
        before = part.follows
        if before is not None and not before.member_id and before.name in {"", part.name}:
            before.member_id = part.member_id
            before.name = part.name

    owners: dict[str, set[str]] = defaultdict(set)
    for part in parts:
        if part.member_id:
            for origin in (f"name {part.name}", *_file_origins(part.file)):
                owners[origin].add(part.member_id)
    for part in parts:
        if not part.member_id:
            part.member_id = _guess_member(part, owners)


def _guess_member(part: _Part, owners: Mapping[str, set[str]]) -> str:
    """Return the only member that shares an origin with the part, or else a key that stands in for the id."""
    for origin in part.origins:
        if len(owners[origin]) == 1:
            (owner,) = owners[origin]
            return owner
    if part.file.member_id:
        return part.file.member_id
    return part.origins[0] if part.origins else "file"


def _mentioned(entries: Iterable[LineEntry]) -> set[str]:
    ids = set[str]()
    for entry in entries:
        ids.add(entry.peer)
        if entry.tag is Tag.CONFIG:
            ids |= read_config(entry.line).members
    return ids - {""}


def _by_cluster(parts: list[_Part]) -> dict[str, list[_Part]]:
    clusters: dict[str, list[_Part]] = defaultdict(list)
    for part in parts:
        if not part.cluster_id and part.follows is not None and part.follows.member_id == part.member_id:
            part.cluster_id = part.follows.cluster_id
        if part.cluster_id:
            clusters[part.cluster_id].append(part)

    # Two clusters can have the same member ids, so a file of the same origin counts more than an id.
    homes: dict[tuple[str, str], str] = {}
    for cluster_id in sorted(clusters, key=lambda cluster_id: _line_count(clusters[cluster_id])):  # the largest wins
        for part in clusters[cluster_id]:
            homes.update({("mentioned", peer): cluster_id for peer in _mentioned(part.entries)})
            homes.update({(origin, part.member_id): cluster_id for origin in ("own", *_file_origins(part.file))})

    largest = max(clusters, key=lambda cluster_id: _line_count(clusters[cluster_id]), default="")
    has_member_list = any(entry.tag is Tag.CONFIG for part in clusters.get(largest, ()) for entry in part.entries)
    for part in parts:
        if not part.cluster_id:
            peers = sorted(_mentioned(part.entries))
            keys = [(origin, part.member_id) for origin in (*_file_origins(part.file), "own", "mentioned")]
            keys += [(origin, peer) for origin in ("own", "mentioned") for peer in peers]
            fallback = "" if has_member_list and peers and as_id(part.member_id) else largest
            home = next((homes[key] for key in keys if key in homes), fallback)
            clusters[home].append(part)
    return clusters


def _cluster_logs(cluster_id: str, parts: list[_Part], known_names: Mapping[str, str]) -> ClusterLogs:
    by_member: dict[str, list[_Part]] = defaultdict(list)
    for part in sorted(parts, key=lambda part: part.span):
        by_member[part.member_id].append(part)

    logs = {member_id: _member_log(member_id, own_parts) for member_id, own_parts in sorted(by_member.items())}
    names = _names(by_member, logs, known_names)
    for log in logs.values():
        log.name = names[log.member_id]

    mixed_files = sorted({part.file.name for part in parts if part.is_mixed})
    remarks = [
        f"{name} mixes the lines of several members. Only those that name their member were used."
        for name in mixed_files
    ]
    return ClusterLogs(cluster_id, logs, names, remarks)


def _member_log(member_id: str, parts: list[_Part]) -> MemberLog:
    # Files can overlap. Of the equal lines at one time, only those of the first part count.
    tagged = sorted(((entry, part) for part in parts for entry in part.entries), key=lambda pair: pair[0].at_ns)
    entries: list[LineEntry] = []
    sources: dict[tuple[str, str], _Part] = {}
    for entry, part in tagged:
        if entries and entries[-1].at_ns != entry.at_ns:
            sources.clear()
        if sources.setdefault((entry.line.msg, entry.peer), part) is part:
            entries.append(entry)

    spans = {part: part.span for part in parts}
    # Between two processes in one file, the log is there although nothing was written.
    restarts = [(spans[part.follows][0], span[1]) for part, span in spans.items() if part.follows in spans]
    starts_ns = [entry.at_ns for entry in entries if entry.tag is Tag.START]
    covered = merge_spans([*spans.values(), *(span for span in restarts if span[0] <= span[1])], _ROTATION_NS)
    restart_gaps = []
    for (_, since_ns), (until_ns, _) in pairwise(covered):
        if until_ns - since_ns <= _RESTART_NS and any(0 <= at_ns - until_ns <= 2 * NS for at_ns in starts_ns):
            restart_gaps.append((since_ns, until_ns))

    written = merge_spans((span for part in parts for span in part.written), NS)
    host = next((part.file.host for part in reversed(parts) if part.file.host), "")
    log = MemberLog(member_id, name="", host=host, entries=entries, covered=[], written=written)
    for first_ns, last_ns in merge_spans([*covered, *restart_gaps], 0):
        holes = (hole for hole in find_holes(list(log.between(first_ns, last_ns))) if hole[0] < hole[1])
        edges = [first_ns, *chain.from_iterable(holes), last_ns]
        log.covered += zip(edges[::2], edges[1::2], strict=True)
    return log


def _names(parts: dict[str, list[_Part]], logs: dict[str, MemberLog], known_names: Mapping[str, str]) -> dict[str, str]:
    entries = [entry for log in logs.values() for entry in log.entries]
    listed_names = _listed_names(entries)
    members_per_file = Counter[tuple[str, str]]()
    for own_parts in parts.values():
        members_per_file.update({(part.file.name, part.file.host) for part in own_parts})

    names = {}
    for member_id in sorted({*logs, *known_names, *_mentioned(entries)}):
        own_parts = parts.get(member_id, [])[::-1]
        files = [part.file for part in own_parts if members_per_file[part.file.name, part.file.host] == 1]
        choices = [*(part.name for part in own_parts), listed_names.get(member_id, ""), *(file.host for file in files)]
        choices += [_SUFFIXES.sub("", file.name.rpartition("/")[2]) for file in files if " " not in file.name]
        clean_choices = ("".join(filter(str.isprintable, choice[:_MAX_NAME])).strip("- ") for choice in choices)
        logged_name = next(filter(None, clean_choices), "")
        names[member_id] = known_names.get(member_id) or logged_name or as_id(member_id) or "etcd"
    return _distinct(names, logs, entries)


def _listed_names(entries: list[LineEntry]) -> dict[str, str]:
    """Return the names from the option `initial-cluster`, whose addresses other lines have with their ids."""
    names_by_url: dict[str, str] = {}
    urls_by_id: dict[str, str] = {}
    for entry in entries:
        fields = entry.line.fields
        if entry.tag is Tag.START:
            pairs = (pair.partition("=") for pair in str(fields.get("initial-cluster", "")).split(","))
            names_by_url.update({url: name for name, _equals, url in pairs})
        elif entry.tag in {Tag.OTHER, Tag.ADDED}:
            for id_field, urls_field in _PEER_URLS:
                if urls_field in fields and (url := _URL.search(str(fields[urls_field]))):
                    urls_by_id[as_id(fields.get(id_field))] = url[0]
    return {member_id: names_by_url[url] for member_id, url in urls_by_id.items() if url in names_by_url}


def _distinct(names: dict[str, str], logs: dict[str, MemberLog], entries: list[LineEntry]) -> dict[str, str]:
    """Add the id to names that several members had at the same time."""
    shared_names = set[str]()
    configs = {read_config(entry.line).members for entry in entries if entry.tag is Tag.CONFIG}
    for members in configs:
        counts = Counter(names[member] for member in members)
        shared_names |= {name for name, count in counts.items() if count > 1}

    ordered_logs = sorted(logs.values(), key=lambda log: (names[log.member_id], log.covered[0]))
    for log, following in pairwise(ordered_logs):
        name = names[log.member_id]
        has_overlap = following.covered[0][0] < log.covered[-1][1]
        if name == names[following.member_id] and (has_overlap or not configs):
            shared_names.add(name)

    distinct_names = dict(names)
    for number, (member_id, name) in enumerate(names.items(), 1):
        if name in shared_names:
            distinct_names[member_id] = f"{name}-{as_id(member_id)[:6] or number}"
    return distinct_names
