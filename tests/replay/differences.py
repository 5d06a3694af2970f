# SPDX-License-Identifier: Apache-2.0
"""Compares two responses, apart from random IDs, times and measurements, and prints the differences in groups."""
import base64
import collections
import json
import os
import re
import textwrap
import typing

from messages import Message, Request

ABSENT = "(absent)"
IGNORED_HEADERS = ("date", "content-length", "transfer-encoding")
# Only the presence and the type of these JSON fields are compared.
VOLATILE_FIELD = re.compile(r"(.*_)?(wall_ms|since_ms|hash)")
VERSION = r"\d+\.\d+\.\d+\+[0-9a-f]{7,}[\w.-]*"
VOLATILE_TEXT = [(re.compile(pattern), replacement) for pattern, replacement in (
    (VERSION, "VERSION"),
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?", "TIME"),
)]


class Difference(typing.NamedTuple):
    kind: str
    before: str
    after: str


def normalize(text: str) -> str:
    for pattern, replacement in VOLATILE_TEXT:
        text = pattern.sub(replacement, text)
    return text


def decode_log_entry(fields: dict) -> dict:
    """Commands are compared byte by byte, unless they contain the version. Raft's own entries have random padding."""
    if {"term", "data"} <= fields.keys():
        data = base64.b64decode(fields["data"]).decode("latin-1")
        fields["data"] = data if data.startswith("CCE") and not re.search(VERSION, data) else ""
    return fields


def decode(body: bytes):
    """Returns a JSON value, a list of them for an event stream, or else text."""
    text = normalize(body.decode(errors="backslashreplace"))
    for candidate in (text, f"[{','.join(filter(None, text.splitlines()))}]"):
        try:
            return json.loads(candidate, object_hook=decode_log_entry)
        except ValueError:
            continue
    return text


def compare_values(where: str, before, after) -> typing.Iterator[Difference]:
    if isinstance(before, dict) and isinstance(after, dict):
        for name in before | after:
            both = name in before and name in after and type(before[name]) is type(after[name])
            if not (both and VOLATILE_FIELD.fullmatch(name)):
                yield from compare_values(f"{where}.{name}", before.get(name, ABSENT), after.get(name, ABSENT))
    elif isinstance(before, list) and isinstance(after, list):
        if len(before) != len(after):
            yield Difference(f"{where} length", json.dumps(before), json.dumps(after))
        else:
            for pair in zip(before, after, strict=True):
                yield from compare_values(f"{where}[]", *pair)
    elif before != after or type(before) is not type(after):
        verb = "added" if before is ABSENT else "removed" if after is ABSENT else "changed"
        yield Difference(f"{where} {verb}", repr(before), repr(after))


def status_of(response: Message | None) -> str:
    if not response:
        return "no response"
    words = (response.start[1], response.headers.get("conclave-error"), "(state)" in response.headers and "(writes)")
    return " ".join(filter(None, words))


def compare(before: Message | None, after: Message | None, status_only: bool) -> list[Difference]:
    """Returns one difference of each kind. A different status hides all other differences."""
    if status_of(before) != status_of(after):
        bodies = (repr(response.body[:300])[1:] if response else "" for response in (before, after))
        return [Difference(f"status {status_of(before)} -> {status_of(after)}", *bodies)]
    if status_only or not before or not after:
        return []
    headers = ({name: normalize(value) for name, value in response.headers.items() if name not in IGNORED_HEADERS}
               for response in (before, after))
    found = list(compare_values(f"{before.start[1]} header", *headers))
    # Snapshots and archive files are compressed, and contain the version.
    if before.body != after.body and before.headers.get("content-type") != "application/octet-stream":
        found += compare_values(f"{before.start[1]} body", decode(before.body), decode(after.body))
    return list({difference.kind: difference for difference in found}.values())


def describe(scenario: str, request: Request, difference: Difference) -> str:
    start = max(0, len(os.path.commonprefix([difference.before, difference.after])) - 40)
    before, after = (text[start:start + 130] for text in (difference.before, difference.after))
    return f"{scenario}: {request.method} {request.target[:110]}: {before} -> {after}"


def print_groups(found: list[tuple[str, Request, Difference]]) -> None:
    """Prints each kind with one example. Paths that differ for the same methods and variants share a line."""
    kinds = collections.defaultdict(list)
    for entry in found:
        kinds[entry[2].kind].append(entry)
    for kind, entries in sorted(kinds.items()):
        print(f"\n{kind} ({len(entries)})\n  e.g. {describe(*entries[0])}")
        by_path, lines = collections.defaultdict(list), collections.defaultdict(list)
        for _, request, _ in entries:
            by_path[request.path].append(request)
        for path, requests in sorted(by_path.items()):
            methods = ",".join(sorted({request.method for request in requests}))
            variants = ", ".join(sorted({request.variant for request in requests}))
            lines[f"{methods} [{textwrap.shorten(variants, 100)}]" if variants else methods].append(path)
        for label, paths in sorted(lines.items()):
            print(f"  {label}: {' '.join(paths)}")
