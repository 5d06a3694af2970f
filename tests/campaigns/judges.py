# SPDX-License-Identifier: Apache-2.0
"""The rules of the campaigns, as pure functions of ledgers and clients' records. Each yields "rule: what broke it"."""
import collections
import math

OLD_COPY_S = 10

# A time in which something held for a host, a server or a service.
Span = collections.namedtuple("Span", "subject begin end")


def _within(spans: list, subject: str, begin: float, end: float) -> bool:
    return any(span.subject == subject and span.begin <= begin and end <= span.end for span in spans)


# ---- services ----

def given_up_at(life, unreachable: list) -> float:
    """When the log called the machine of this copy unreachable. From then on it is an old copy."""
    return min((span.begin for span in unreachable if span.subject == life.host and span.begin < life.end and life.start < span.end),
               default=math.inf)


def too_many(lives: list, count: int, unreachable: list, updates: list):
    changes, running = [], collections.Counter()
    for life in lives:
        end = min(life.end, given_up_at(life, unreachable))
        changes += [(life.start, 1, life.service), (end, -1, life.service)] if life.start < end else []
    changes += [(span.begin, -1, span.subject) for span in updates] + [(span.end, 1, span.subject) for span in updates]
    for when, change, service in sorted(changes):
        running[service] += change
        if change > 0 and running[service] > count:
            yield f"too-many: {service} had {running[service] - count} too many at {when:.3f}"


def old_copies(lives: list, unreachable: list, partitions: list) -> dict:
    """For each old copy, the seconds from the end of its partition to its own. Without a partition they count at once."""
    found = {}
    for life in lives:
        given_up = given_up_at(life, unreachable)
        if given_up != math.inf:
            ends = [span.end for span in partitions if span.subject == life.host and span.begin <= given_up <= span.end]
            found[life.task] = life.end - min(ends, default=given_up)
    return found


def left_running(old: dict):
    return (f"left-running: {task} ran {seconds:.1f} s after its partition" for task, seconds in old.items() if seconds > OLD_COPY_S)


def restarted(lives: list, outages: list, updates: list):
    """A copy may end only in an outage of its own machine, or when an update replaces it."""
    for life in lives:
        if life.end == math.inf or _within(outages, life.host, life.end, life.end):
            continue
        if life.version > sum(span.subject == life.service and span.begin <= life.end for span in updates):
            yield f"restarted: {life.task} ended at {life.end:.3f} on a machine that was not lost"


def unanswered(visits: list, down: list):
    """A server that is down or starting may be silent, and such a master may say 503. No other error is allowed."""
    for visit in visits:
        if not visit.lookup_error:
            continue
        silent = not visit.lookup_error.startswith("Refused") or visit.lookup_error.endswith("status 503")
        if not (silent and any(span.subject == visit.server and span.begin <= visit.end and visit.begin <= span.end for span in down)):
            yield f"unanswered: {visit}"


# ---- updates ----

def failed_requests(visits: list):
    return (f"failed-request: {visit}" for visit in visits if visit.lookup_error or visit.request_error)


def steps_survived(steps: list, last_term: int):
    """`steps` has (term, index, name) from the log. No leader may outlive its first entry with a step."""
    first = {}
    for term, index, name in steps:
        if first.setdefault(term, index) != index or term == last_term:
            yield f"leader-survived: the leader of term {term} was not killed at {name}, entry {index}"


# ---- jobs: a due time is (job, seconds since 1970), and a history maps each job to its runs, as the API has them ----

def twice_or_early(lives: list):
    for (job, due), starts in collections.Counter((life.service, life.due) for life in lives).items():
        if starts > 1:
            yield f"twice: {job} started {starts} times for {due}"
    yield from (f"early: {life.task} started {life.due - life.start:.3f} s early" for life in lives if life.start < life.due)


def never_due(lives: list, due_times: set):
    return (f"never-due: {life.task} ran" for life in lives if (life.service, life.due) not in due_times)


def missing(lives: list, due_times: set) -> list:
    return sorted(due_times - {(life.service, life.due) for life in lives})


def not_started(lives: list, due_times: set):
    return (f"not-started: {job} did not start for {due}" for job, due in missing(lives, due_times))


def not_named(lives: list, due_times: set, history: dict):
    """The history must have each missing run: with a bad result, or among those missed before a later one."""
    for job, due in missing(lives, due_times):
        if not any((run["due_wall_ms"] == due * 1000 and run["result"] in ("lost", "failed", "skipped", "cancelled")) or
                   run.get("missed_from_wall_ms", math.inf) <= due * 1000 < run["due_wall_ms"] for run in history[job]):
            yield f"not-named: {job} did not start for {due}, and its history does not say so"


# ---- a database ----

def rows_missing(missing: list, acknowledged: int):
    if missing:
        yield f"rows-missing: {len(missing)} of {acknowledged} acknowledged rows, from number {missing[0]} to {missing[-1]}"


def second_databases(initdbs: list, systems: set):
    """`initdbs` are the witness's notes, and `systems` the system identifiers that the client has met."""
    if len(initdbs) > 1 or len(systems) > 1:
        yield f"second-database: initdb ran on {[note.host for note in initdbs]}, and the client met {sorted(systems)}"


def two_writers(second_writers: list):
    for note in second_writers:
        yield f"two-writers: a server started on {note.host} at {note.time:.3f}, while a process of another one lived"


def stale_starts(starts: list, removals: list):
    """Once a server has run elsewhere, a host's directory is stale until it is removed. `removals` are pairs of host and time."""
    left = {}
    for before, note in zip(starts, starts[1:]):
        if note.host != before.host:
            left[before.host] = note.time
            if note.host in left and not any(host == note.host and left[host] < when < note.time for host, when in removals):
                yield f"stale-start: a server started on {note.host} at {note.time:.3f}, after one had run on another host"
