#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Finds references that lead nowhere, in comments and documents:

 - an invariant ("invariant starts_once", "invariants a_b and c_d") that docs/internals/INVARIANTS.md does not have, and a function
   or test in that document that no longer exists
 - a file that is not there, a link to a heading that is not there
 - a name_like_this that no source has; a member ("struct peers_config: on_hello, log_end") that the struct does not have
 - a `conclave` command or flag that the program lacks
 - a term of docs/internals/GLOSSARY.md that its file does not mention
 - a key of the configuration that docs/reference/SETTINGS.md does not explain, and "words"
   of the program in docs/reference/DIAGNOSTICS.md that it never says
 - a page, or a heading of one, that is not there although a message, a man page, an alert or a unit file points to it
 - numbers of papers outside the project, like I-07"""
import posixpath
import re
import sys

from source_rules import TOP, tracked

DOCUMENT = "docs/internals/INVARIANTS.md"
NAME = r"`?[a-z]+(?:_[a-z]+)+`?"
CITATION = re.compile(rf"\binvariants? +({NAME}(?:(?:, +| +and +|, +and +){NAME})*)")
NUMBER = re.compile(r"\b[ISH]-\d{1,2}\b|\barchitecture +section +\d|\bwire +reference\b")
BREAK = re.compile(r"\n[ \t]*(?:\*|//|#)?[ \t]*")
JUDGE = re.compile(r'^\s*\{"([a-z_]+)", [a-zA-Z]+\},$')  # the table of jepsen/check/check.go
# The first line of a function: it begins at the margin in C and Go, and is no prototype.
DEFINITION = re.compile(r"^(?:func (?:\([^)]*\) )?(\w+)\(|\s*def (\w+)\(|(?!#|typedef)[a-zA-Z][\w \*]*?\b(\w+)\([^;\n]*$)", re.M)
FILE = re.compile(r"(?<![\w.\-/*$}>])((?:[\w\-]+/)*[\w\-]+\.(?:c|h|py|proto|md|go|cmake|txt))\b(?![\w(*]|\.\w)")
LINK = re.compile(r"\]\(([\w./-]*)#([\w-]+)\)")
IDENTIFIER = re.compile(r"`([a-z]+(?:_[a-z0-9]+)+)(?:\(\))?`")
SETTINGS = "docs/reference/SETTINGS.md"
MESSAGES = "docs/reference/DIAGNOSTICS.md"
PAGE = r"(?P<page>(?:reference/|internals/)?[A-Z][A-Z-]+\.md)"
# The forms of a pointer: the page alone; see A heading in MONITORING.md; MONITORING.md, "A heading".
POINTERS = [re.compile(rf"(?<![\w-]){PAGE}"), re.compile(rf"\b[Ss]ee +(?P<heading>[A-Z][^.:;\"]*?) +in +{PAGE}"),
            re.compile(rf"""{PAGE}, +\\?["'](?P<heading>[A-Z][^"'\\]*)""")]
POINTING = ("src/", "web/", "packaging/", "proto/", "java/", "docs/alerts.yml", "docs/dashboard.json")
GLOSSARY = "docs/internals/GLOSSARY.md"
KEYS = re.compile(r"#define CONFIG_(?:KEYS|TEXTS)\(X\)((?:.*\\\n)*.*)")
VERB = re.compile(r'CLI_COMMAND\(\s*"([a-z]+)", (?:"([a-z-]+)"|NULL), \w+_main,')
OPERATOR = re.compile(r'X\(\w+, ([a-z]+), ([a-z]+), "')
OPERATOR_TIME = re.compile(r'X\(\w+, ([a-z]+), "')
FLAG = re.compile(r'"([a-z][a-z-]*)(?:,[a-zA-Z])?",[\s\\]+(?:FLAG_|"[^"]*", FOR_)')     # the second form: service/flags.c
CODE = re.compile(r"```.*?```|`[^`\n]+`", re.S)
COMMAND = re.compile(r"(?<![\w=/-])(?:build/(?:dev/)?)?conclave ([a-z]+)\b(?!@)(?: ([a-z]+(?:-[a-z]+)*)\b)?([^`\n#]*)")
# Groups: a string or a character; a comment.
TOKEN = re.compile(r"""("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])+')|(/\*.*?\*/|//[^\n]*)""", re.S)
MENTIONED = re.compile(r"(?<![\w/.\-<$%])([A-Za-z]+(?:_[A-Za-z0-9]+)+)\b(?![\w*/<]|\.\w)")
MEMBERS = re.compile(r"\(struct +(\w+): +(\w+(?:, +\w+)*)\)")
# Of libraries, the kernel, the environment and a file's format.
ELSEWHERE = re.compile(r"(?:uv|raft)_\w+|CONCLAVE_[A-Z]+|TCP_NODELAY|CAP_NET_\w+|br_netfilter|exit_group|MONOTONIC_MS")
CASUAL = re.compile(r"\bconclave ([a-z]+) ([a-z]+(?:-[a-z]+)*)\b")
TERM = re.compile(r"^- \*\*([^*]+)\*\*(?:[^\n]|\n  )*`([\w./]+)`$", re.M)
QUOTATION = re.compile(r'\*\*"([^"]+)"\*\*')
PLACE = re.compile(r"\b[A-Z]\b|\b[A-Z]{4,}\b|\.\.\.|\d+")  # in a quotation: any value
SOURCES = (".c", ".h", ".py", ".go", ".md", ".proto", ".cmake", ".txt", ".sh")
ABOUT_PAGES = ("tools/check_references.py", "tools/tests/")  # their pages are made up
ABOUT_THIS = ("tools/check_references.py", "tools/tests/test_checks.py")


def definitions(text: str) -> set:
    return {name for groups in DEFINITION.findall(text) for name in groups if name}


def parse(text: str) -> dict:
    """The invariants of the document: name -> (rule, enforced by, checked by)."""
    found = {}
    for part in re.split(r"^### ", text, flags=re.M)[1:]:
        name, _, rest = part.partition("\n")
        rule = rest.partition("\n- ")[0].strip()
        lists = [re.search(rf"^- {word} by ((?:.|\n  )+)", rest, re.M) for word in ("Enforced", "Checked")]
        found[name.strip()] = (rule, *(re.findall(r"`(\w+)`", at[1]) if at else [] for at in lists))
    return found


def document_faults(invariants: dict, defined: set) -> list:
    faults = []
    for name, (rule, enforced, checked) in invariants.items():
        if not re.fullmatch(NAME, name) or not rule:
            faults.append(f"{DOCUMENT}: {name}: wants a name_like_this and a sentence")
        for what, functions in (("enforced", enforced), ("checked", checked)):
            if not functions:
                faults.append(f"{DOCUMENT}: {name}: does not say what it is {what} by")
            faults += [f"{DOCUMENT}: {name}: {what} by {f}, which does not exist" for f in functions if f not in defined]
    return faults


def flat(text: str) -> str:
    """The same text on one line, of the same length: what is looked for may run over the end of a line."""
    return BREAK.sub(lambda at: " " * len(at[0]), text)


def line(text: str, at: int) -> int:
    return text.count("\n", 0, at) + 1


def citation_faults(path: str, text: str, invariants: dict) -> list:
    joined = flat(text)
    faults = [f"{path}:{line(text, at.start())}: {' '.join(at[0].split())} leads nowhere: name the invariant, or the document"
              for at in NUMBER.finditer(joined)]
    cited = [name for at in CITATION.finditer(joined) for name in re.findall(NAME, at[1])]
    if path == "jepsen/check/check.go":
        cited += [at[1] for at in map(JUDGE.match, text.splitlines()) if at]
    return faults + [f"{path}: cites invariant {name.strip('`')}, which {DOCUMENT} does not have"
                     for name in cited if name.strip("`") not in invariants]


def endings(paths: list) -> set:
    """All ways to name a file: by its path, or by any end of that."""
    return {"/".join(path.split("/")[i:]) for path in paths for i in range(path.count("/") + 1)}


def file_faults(path: str, text: str, files: set) -> list:
    comments = re.finditer(r"/\*.*?\*/", text, re.S) if path.endswith((".c", ".h")) else re.finditer(r"(?s).+", text)
    found = [(comment.start() + at.start(), at[1]) for comment in comments for at in FILE.finditer(comment[0])]
    saved = re.findall(r"\bas\s+`([\w.-]+)`:\n\n```", text)  # The page tells its reader to create these files.
    return [f"{path}:{line(text, at)}: there is no file {name}" for at, name in found
            if name not in files and name not in saved and not re.search("[A-Z]{4}", name)]  # fuzz_NAME.c is none


def anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading).strip().lower().replace(" ", "-")


def anchors(text: str) -> set:
    """What links into a document may name: its headings, as they are written in an address."""
    headings = re.findall(r"^#+ +(.+)$", re.sub(r"^ *```.*?^ *```$", "", text, flags=re.M | re.S), re.M)
    return set(map(anchor, headings))


def pointer_faults(path: str, text: str, documents: dict) -> list:
    """Pages and headings that a text outside the documents names. Strings that stand side by side count as one."""
    joined = re.sub(r'"\s*\\?\n\s*"', lambda at: " " * len(at[0]), text)
    faults = []
    for at in (at for pointer in POINTERS for at in pointer.finditer(flat(joined))):
        page, heading = f"docs/{at['page']}", " ".join(at.groupdict().get("heading", "").split())
        if not heading and page not in documents and at["page"] != "README.md":
            faults.append(f"{path}:{line(text, at.start())}: there is no page {page}")
        if heading and anchor(heading) not in documents.get(page, ()):
            faults.append(f'{path}:{line(text, at.start())}: {page} has no heading "{heading}"')
    return faults


def link_faults(path: str, text: str, documents: dict) -> list:
    """`documents`: the path of each to its anchors."""
    def leads(to: str) -> str:
        return posixpath.normpath(posixpath.join(posixpath.dirname(path), to)) if to else path
    return [f"{path}:{line(text, at.start())}: there is no heading {at[0][2:-1]}"
            for at in LINK.finditer(text) if at[2] not in documents.get(leads(at[1]), ())]


def name_faults(path: str, text: str, words: set) -> list:
    return [f"{path}:{line(text, at.start())}: no source has {at[1]}"
            for at in IDENTIFIER.finditer(text) if at[1] not in words]


def words_of(text: str) -> set:
    """The words of C or protobuf outside of comments."""
    return set(re.findall(r"\w+", TOKEN.sub(lambda at: at[1] or " ", text)))


def comment_faults(path: str, text: str, words: set, structs: dict) -> list:
    """Names in comments of C or protobuf that mean nothing. A known name may be cited without its prefix."""
    faults = []
    for comment in TOKEN.finditer(text):
        if not comment[2]:
            continue
        for at in MENTIONED.finditer(comment[2]):
            if at[1] not in words and not ELSEWHERE.fullmatch(at[1]) and not any(word.endswith("_" + at[1]) for word in words):
                faults.append(f"{path}:{line(text, comment.start() + at.start())}: no source has {at[1]}")
        for at in MEMBERS.finditer(flat(comment[2])):
            faults += [f"{path}:{line(text, comment.start() + at.start())}: struct {at[1]} has no member {name}"
                       for name in re.findall(r"\w+", at[2]) if name not in structs.get(at[1], {name})]
    return faults


def structs_of(text: str) -> dict:
    """Name to the words in its definition."""
    return {at[1]: words_of(at[2]) for at in re.finditer(r"^struct (\w+) \{(.*?)^\}", text, re.M | re.S)}


def casual_faults(path: str, text: str, verbs: set) -> list:
    """Commands in the comments and texts of the program itself: "conclave members lists them" is none."""
    nouns = {noun for noun, verb in verbs if verb} - {noun for noun, verb in verbs if not verb}
    return [f"{path}:{line(text, at.start())}: there is no command {at[0]}"
            for at in CASUAL.finditer(text) if at[1] in nouns and (at[1], at[2]) not in verbs]


def glossary_faults(text: str, texts: dict) -> list:
    """Terms whose file has none of them; a directory is no file."""
    faults = []
    for terms, name in TERM.findall(text):
        there = flat(texts.get(f"src/{name}", texts.get(name, "")))
        spelt = [re.escape(term).replace(r"\ ", "[ _-]+").replace(r"\-", "[ _-]*") for term in terms.split(", ")]
        if there and not any(re.search(term, there, re.I) for term in spelt):
            faults.append(f"{GLOSSARY}: {terms}: {name} does not say it")
    return faults


def quotation_faults(text: str, said: str) -> list:
    """Texts that operators look for and the program does not say. `said` has all strings of the program."""
    faults = []
    for quoted in (" ".join(at.split()) for at in QUOTATION.findall(text)):
        parts = [re.escape(part) for part in PLACE.split(quoted)]
        if not re.search(".{1,60}?".join(parts), said):
            faults.append(f'{MESSAGES}: the program does not say "{quoted}"')
    return faults


def strings_of(text: str) -> str:
    """The strings of C, those that stand side by side joined, one a line."""
    joined = re.sub(r'"\s*"', "", re.sub(r'"\s*PRI\w+\s*"', "u", text))
    return "\n".join(re.findall(r'"((?:\\.|[^"\\\n])*)"', joined))


def to_explain(texts: dict) -> set:
    """What an operator may meet: the keys of the configuration."""
    keys = "".join(KEYS.findall(texts.get("src/scheduler/state/records.h", "")))
    return set(re.findall(r"X\(\d+, (\w+)", keys))


def command_faults(path: str, text: str, verbs: set, flags: set) -> list:
    """Commands in code that the program does not have; verbs are pairs, ("status", "") for a noun alone."""
    faults = []
    for noun, verb, rest in (found for code in CODE.findall(text) for found in COMMAND.findall(code)):
        if (noun, verb) not in verbs and (noun, "") not in verbs and (verb or noun not in {known for known, _ in verbs}):
            faults.append(f"{path}: there is no command conclave {noun} {verb}")
        faults += [f"{path}: conclave {noun} {verb}: there is no flag --{flag}"
                   for flag in re.findall(r"--([a-z][a-z-]*)", rest) if flag not in flags]
    return faults


def main() -> int:
    paths = tracked()
    texts = {name: (TOP / name).read_text(errors="replace") for name in tracked(*SOURCES) if "corpus/" not in name}
    code = [text for name, text in texts.items() if not name.endswith(".md")]
    files = endings(paths) | set(re.findall(r"#include <(.+?)>", "\n".join(code)))
    stems = {path.split("/")[-1].split(".")[0] for path in paths}
    words = stems.union(*(re.findall(r"\w+", text) for text in code))
    words |= set(re.findall(r"^- `(\w+)` \(", texts.get("docs/reference/METRICS.md", ""), re.M))  # The program puts these names together.
    defined = set().union(*(definitions(text) for name, text in texts.items() if name.endswith((".c", ".py", ".go"))))
    invariants = parse(texts[DOCUMENT])
    faults = document_faults(invariants, defined)
    for name in sorted(to_explain(texts)):
        faults += [f"{SETTINGS}: does not explain {name}"] if f"`{name}`" not in texts.get(SETTINGS, "") else []
    verbs = {verb for name, text in texts.items() if name.startswith("src/cli/") for verb in VERB.findall(text)}
    verbs |= set(OPERATOR.findall(texts["src/scheduler/state/command.h"]))
    flags = {flag for name, text in texts.items() if name.startswith("src/") for flag in FLAG.findall(text)} | {"help", "version"}
    flags |= set(OPERATOR_TIME.findall(texts["src/scheduler/state/command.h"]))
    program = {name: text for name, text in texts.items() if name.startswith(("src/", "proto/")) and not name.endswith(".md")}
    build = [text for name, text in texts.items() if name.endswith((".cmake", ".txt"))]
    own = stems.union(invariants, *map(words_of, program.values()), *map(words_of, build))  # the program names no test's function
    every = own.union(*map(words_of, code))
    structs = {key: members for text in program.values() for key, members in structs_of(text).items()}
    faults += glossary_faults(texts[GLOSSARY], texts)
    faults += quotation_faults(texts[MESSAGES], "\n".join(map(strings_of, program.values())))
    documents = {name: anchors(text) for name, text in texts.items() if name.endswith(".md")}
    for name in paths:
        if (name in texts or name.startswith(POINTING)) and not name.endswith(".md") and not name.startswith(ABOUT_PAGES):
            faults += pointer_faults(name, texts.get(name) or (TOP / name).read_text(errors="replace"), documents)
    for name, text in texts.items():
        faults += link_faults(name, text, documents) if name.endswith(".md") else []
        if name.endswith((".c", ".h", ".proto")):
            faults += comment_faults(name, text, own if name in program else every, structs)
        faults += casual_faults(name, text, verbs) if name in program else []
        faults += citation_faults(name, text, invariants) if name not in ABOUT_THIS else []
        faults += file_faults(name, text, files) if name.endswith((".c", ".h", ".md")) else []
        faults += name_faults(name, text, words) + command_faults(name, text, verbs, flags) if name.endswith(".md") else []
    print("\n".join(faults + [f"references: {len(texts)} files, {len(invariants)} invariants, {len(faults)} faults"]))
    return 1 if faults or not invariants else 0


if __name__ == "__main__":
    sys.exit(main())
