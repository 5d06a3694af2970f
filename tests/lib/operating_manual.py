# SPDX-License-Identifier: Apache-2.0
"""The README and the operator's pages as a test reads them, and the operator who types what they say, as it stands and nothing else.

PAGES lists the operator's pages. tests/manual/test_guide_coverage.py fails for a guide that no test types.

The first line of a block of commands says where they are typed; that of a file says which it is, and on which host:

    # on your machine                   where the operator sits
    # on HOST                           on the host that the text is about, or on 10.0.0.1 if it says so
    # on each HOST                      on every master's host in turn; also "# on your machine, for each HOST"
    # /etc/some.conf on HOST            the block is this file

A block without such a line needs what these hosts lack, and each of its commands has a row in ELSEWHERE. Blocks of JSON and YAML have
no commands; service_journey.py plans the Compose files among them.

Words stand for what differs from cluster to cluster, as HOST, ID or TASK. The test gives them, or a command has printed them."""
import pathlib
import re
import subprocess
import time

from cluster import TOP
from systemd_host import SystemdHost

PLACE = re.compile(r"# (?:(?P<path>/\S+) )?on (?P<place>your machine|(?:each )?HOST|\d[\d.]+\d)(?P<each>, for each HOST)?")
ASKS = re.compile(r"conclave host remove HOST( --restore)?")      # The operator agrees, but has no terminal.
GUIDES = ("INSTALL", "OPERATING", "ACCESS", "MONITORING", "UPGRADING", "DRILLS", "RECOVERY", "CLOUD", "ALARMS",
          "TROUBLESHOOTING", "FROM-MESOS", "FRAMEWORKS")
REFERENCES = ("ACCESS-RULES", "COMPATIBILITY", "DIAGNOSTICS", "FAILURES", "HOST-CHANGES", "HOSTS", "LIBMESOS",
              "MESOS-MIGRATION", "RECOVERY-RULES", "RELEASES")
PAGES = (*(f"{name}.md" for name in GUIDES), *(f"reference/{name}.md" for name in REFERENCES))
# How a command begins: the test that has it instead, and its words there. None: no test has dnf or an OpenStack.
ELSEWHERE = {
    "tar -xf conclave-": ("tests/platforms/installs.py", "tar -xf conclave"),
    "conclave/bin/conclave dev up": ("tests/platforms/installs.py", "conclave/bin/conclave dev up"),
    "conclave/install.sh": ("tests/platforms/installs.py", "conclave/install.sh &&"),
    "/usr/local/lib/conclave/uninstall.sh": ("tests/platforms/installs.py", "/usr/local/lib/conclave/uninstall.sh"),
    "./dev frameworks ": ("examples/run.py", 'choices=["spark"'),
    "export MESOS_NATIVE_JAVA_LIBRARY=": ("examples/spark/example.py", '"MESOS_NATIVE_JAVA_LIBRARY": jvm.LIBMESOS'),
    "create -s /mesos/json.info_": ("tests/java/MasterClaims.java", 'client.create("/mesos/json.info_"'),
    "host1# conclave init --restore ": ("tests/containers/site_recovery.py", 'manual_command("init --restore"'),
    "host2# conclave join ": ("tests/containers/site_recovery.py", "conclave join "),
    "host3# conclave join ": ("tests/containers/site_recovery.py", "conclave join "),
    "host1# conclave backup restore ": ("tests/containers/site_recovery.py", 'manual_command("--missing"'),
    "spare# conclave init --restore ": ("tests/containers/site_recovery.py", 'manual_command("--rehearsal"'),
    "spare# conclave backup restore ": ("tests/containers/site_recovery.py", 'manual_command("--missing"'),
    "spare# conclave restart ": ("tests/containers/site_recovery.py", 'manual_command("restart"'),
    "conclave backup restore --missing": ("tests/containers/test_backup_recovery.py", '"restore", "--missing"'),
    "host1# conclave recover accept-loss": ("tests/integration/test_log_repair.py", '"recover", "accept-loss"'),
    "host1# conclave drill ": ("tests/integration/drill_guide.py", "docs/DRILLS.md"),
    "host1# conclave maintenance roll ": ("tests/containers/upkeep.py", 'ROLL = "maintenance", "roll"'),
    "host1# conclave operation ": ("tests/containers/upkeep.py", '"operation", "resume"'),
    "host1# conclave upgrade apply ": ("tests/containers/upkeep.py", '"upgrade", "apply"'),
    "host1# conclave cert rotate": ("tests/campaigns/patch_day/main.py", "conclave cert rotate"),
    "host1# conclave cert bundle": ("tests/campaigns/patch_day/main.py", "conclave cert bundle"),
    "laptop$ conclave cert trust": ("tests/containers/test_cert_rotation.py", '"cert", "trust"'),
    "host1# conclave key rotate": ("tests/campaigns/patch_day/main.py", '"key", "rotate"'),
    "host1# conclave incidents": ("tests/integration/drill_guide.py", 'self._type("incidents")'),
    "conclave join-token create --agent": ("tests/integration/setting_up.py", "docs/reference/HOST-CHANGES.md"),
    "conclave clone ": ("tests/integration/setting_up.py", "docs/reference/HOST-CHANGES.md"),
    "conclave join 10.0.0.1 TOKEN --agent": ("tests/integration/setting_up.py", "join 10.0.0.1 {token} --agent"),
    "dnf ": None,
    "CONCLAVE_JOIN='10.0.0.1 TOKEN' dnf ": None,
    "openstack stack ": None,
}
FENCE = re.compile(r"^( *)```\w*\n(.*?)^ *```$", re.M | re.S)
DATA = re.compile(r"^ *```(?:json|yaml|text)\n.*?^ *```$", re.M | re.S)
COMMAND = re.compile(r"(?:[A-Z_]+=\S+ )*(?!view )[a-z./][\w./-]* (?!= )")        # not the right `view ROLE`, nor `key = value`
BEGINS = r"(?:^|\| |^until |^ssh \S+ )"       # what may stand before a command in a line
STANDS_FOR = re.compile(r"(?<![\w-])[A-Z][A-Z\d]*(?![\w-])(?:\.[A-Z]|,?\.\.\.)?")        # HOST, INDEX.N, NAME,...
PRINTED = {"HEX32": r"^([0-9a-f]{32})$", "ID": r"^This host, \S+ is master (\d+)", "NUMBER": r"^Token (\d+) is valid for"}
TOKEN = re.compile(r"^ *conclave join \S+ (cvj_\w+)", re.M)

# A shell at the prompt: what is exported stays for the next line, also while another one is typed beside it.
PROMPT = '[ ! -e ~/.exported ] || . ~/.exported; cd; eval "$1"; status=$?; export -p >~/.exported.$$; mv ~/.exported.$$ ~/.exported; exit $status'
ENVIRONMENT = ["env", "-i", "HOME=/root", "TERM=dumb", "LANG=C.UTF-8", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]


class Block:
    """One block of code: its lines as they stand, without the first one, which says where it belongs."""

    def __init__(self, title: str, text: str):
        first, _, rest = text.partition("\n")
        at = PLACE.match(first)
        self.title, self.text, self.typed = title, text, False
        self.path, self.place = at["path"], at["place"].removeprefix("each ")
        self.each = at["each"] is not None or at["place"].startswith("each ")
        self.lines = _commands(rest)


def _commands(block: str) -> list:
    return [re.sub(r" +# .*", "", line) for line in block.replace("\\\n", "").split("\n") if line.strip()]


def _row_of(title: str, command: str) -> str:
    """The row of ELSEWHERE that accounts for a command."""
    row = next((begins for begins in ELSEWHERE if command.startswith(begins)), None)
    if not row:
        raise AssertionError(f"'{title}': a block does not say where it is typed, and ELSEWHERE has no row for: {command}")
    if ELSEWHERE[row] and ELSEWHERE[row][1] not in _read(ELSEWHERE[row][0]):
        raise AssertionError(f"'{title}': {ELSEWHERE[row][0]} no longer has: {command}")
    return row


def _read(page: str) -> str:
    return (TOP / page).read_text(encoding="utf-8")


def _in_sentences(text: str) -> set:
    """Everything between two back-ticks that reads like a program with arguments."""
    text = FENCE.sub("", text)
    indented = re.search(r"\n\n {4,}\S.*", text)
    if indented:
        raise AssertionError(f"no test types a block without back-ticks: {indented[0].strip()}")
    return set(filter(COMMAND.match, (" ".join(span.split()) for span in re.findall(r"`([^`]+)`", text))))


def _ci_types(command: str) -> bool:
    """A command of ./dev builds the program, so CI types it instead: by itself, or in a bare Debian."""
    scripts = _read(".ci/run") + _read("tools/dev/bare.sh")
    return command.startswith("./dev ") and bool(re.search(rf"^ *(?:step \w+|in_root) \d+ '?{re.escape(command)}'?$", scripts, re.M))


class Readme:
    """Its commands. service_journey.py types `session`, setting_up.py types `on_hosts`, shop.py types `shop`,
    drill_guide.py types `drills`, and nobody types `others`."""

    def __init__(self):
        text = _read("README.md")
        self.session, self.on_hosts, others = [], [], sorted(_in_sentences(text))
        for _, block in FENCE.findall(DATA.sub("", text)):
            if "examples/shop" in block:
                self.shop = [re.sub(r" +# .*", "", line.removeprefix("$ ")) for line in block.splitlines()]
                continue
            if "conclave drill" in block:
                self.drills = [line.removeprefix("host1# ") for line in _commands(block)]
                continue
            printed = others        # the lines below a command of the session are what it prints
            for line in (re.sub(r" +# .*", "", line) for line in block.splitlines()):
                if at := re.fullmatch(r"host(\d)# (.*)", line):
                    self.on_hosts.append((at[1], at[2]))
                    printed = others
                elif line.startswith("$ ./dev "):
                    others.append(line[2:])
                    printed = others
                elif line.startswith("$ "):
                    printed = []
                    self.session.append((line[2:], printed))
                else:
                    printed.append(line)
        self.others = [command for command in others if not _ci_types(command)]


class Manual:
    def __init__(self):
        self.text = DATA.sub("", "\n".join(_read(f"docs/{page}") for page in PAGES))
        self.sections, rows = {}, set()
        for part in re.split(r"^(?=#+ .*\n\n)", self.text, flags=re.M):
            title = part.partition("\n")[0].lstrip("# ")
            for block in (re.sub(f"^{indent}", "", text, flags=re.M).rstrip("\n") for indent, text in FENCE.findall(part)):
                if PLACE.match(block):
                    self.sections.setdefault(title, []).append(Block(title, block))
                else:
                    rows.update(_row_of(title, command) for command in _commands(block))
        if rows != ELSEWHERE.keys():
            raise AssertionError(f"no page has these commands of ELSEWHERE: {sorted(ELSEWHERE.keys() - rows)}")

    def never_typed(self) -> list:
        return [f"{block.title}: {block.text}" for blocks in self.sections.values() for block in blocks if not block.typed]

    def in_sentences_only(self, usage: str) -> list:
        """The commands that the text has between two back-ticks, and that no block has. `usage` is what `conclave --help` prints.
        Without the program's name, as in `members add`, the text only names a command, and its help is asked for."""
        typed = "\n".join(line for blocks in self.sections.values() for block in blocks for line in block.lines)
        known, commands = set(re.findall(r"^  (\S+(?: \S+)?)  ", usage, re.M)), set()
        for span in _in_sentences(self.text):
            if not _ci_types(span) and not re.search(BEGINS + r"\S+".join(map(re.escape, STANDS_FOR.split(span))), typed, re.M):
                named = [name for name in (" ".join(span.split()[:2]), span.split()[0]) if name in known]
                commands.add(f"conclave {named[0]} --help" if named else span)
        return sorted(commands)


class Typed:
    """A command that may still run, and what it has printed."""

    def __init__(self, host: SystemdHost, line: str, screen: pathlib.Path):
        self.where, self.line, self.screen = host.name, line, screen
        following = re.search(r" -f( |$)", line)        # it ends when the operator has seen enough
        self.begin = screen.stat().st_size if screen.exists() else 0
        with open(screen, "a", encoding="utf-8") as file:
            file.write(f"{time.strftime('%T')} {host.name}# {line}\n")
            file.flush()
            self.process = subprocess.Popen(
                host.enter(*ENVIRONMENT, *(["timeout", "--preserve-status", "--signal=INT", "1"] if following else []), "bash", "-c", PROMPT, "bash", line),
                stdin=subprocess.DEVNULL, stdout=file, stderr=file)

    def printed(self) -> str:
        with open(self.screen, encoding="utf-8", errors="replace") as file:
            file.seek(self.begin)
            return file.read().partition("\n")[2]

    def end(self, seconds: float = 150) -> str:
        try:
            status = self.process.wait(timeout=seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            status = f"nothing after {seconds} s"
        if status != 0 and (self.line, status) != ("conclave doctor", 2):       # it may warn of the test machine's load
            raise AssertionError(f"{self.where}# {self.line}\nended with {status}: {self.printed()[-2500:]}")
        return self.printed()


class Operator:
    """Sits at `machine` and knows the `hosts` by their addresses. `masters` is what the operator keeps in mind: address to id."""

    def __init__(self, manual: Manual, machine: SystemdHost, hosts: dict, screen: pathlib.Path):
        self.manual, self.machine, self.hosts, self.screen = manual, machine, hosts, screen
        self.masters, self.words, self.tokens = {}, {}, []

    def follow(self, title: str, first: int = 0, last: int = None, **words) -> str:
        """Types the blocks first to last (not included) of a section. Returns what the last command has printed."""
        self.words.update(words)
        printed = ""
        for block in self.manual.sections[title][first:last]:
            for host, number in list(self.masters.items()) if block.each else [(None, None)]:
                self.words.update({"HOST": host, "ID": number} if host else {})
                printed = self._type(block)
            block.typed = True
        return printed

    def _say(self, text: str) -> str:
        """The text with everything in its place."""
        def value(found: re.Match) -> str:
            if found[0] == "TOKEN":     # each is used once, in the order in which they were printed
                return self.tokens.pop(0)
            if self.words.get(found[0]) is None:
                raise AssertionError(f"nobody has said what {found[0]} stands for in: {text}")
            return str(self.words[found[0]])
        names = sorted({*self.words, "HOST", "ID", "TOKEN", "HEX32", "TASK", "FRAMEWORK", "DIR", "FILE"}, key=len, reverse=True)
        return re.sub(rf"(?<!\w)(?:{'|'.join(map(re.escape, names))})(?!\w)", value, text)

    def _type(self, block: Block) -> str:
        place = self._say(block.place)
        host = self.machine if place == "your machine" else self.hosts[place]
        if block.path:
            file = host.path(block.path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(self._say(block.text) + "\n", encoding="utf-8")
            return ""
        printed = ""
        account = "export USER=ada; " if host is self.machine else ""      # one that the hosts do not have
        for line in block.lines:
            answer = " --yes" if ASKS.fullmatch(line) else ""
            printed = Typed(host, account + self._say(line) + answer, self.screen).end()
            self._read(place, printed)
        return printed

    def _read(self, place: str, printed: str) -> None:
        """Notes what the operator will need."""
        found = {word: re.search(pattern, printed, re.M) for word, pattern in PRINTED.items()}
        self.words.update({word: at[1] for word, at in found.items() if at})
        self.tokens = TOKEN.findall(printed) or self.tokens
        if found["ID"]:
            self.masters[place] = found["ID"][1]

    def type(self, address: str, command: str, **words) -> str:
        """A command that was printed, or that a sentence names. No address: at `machine`."""
        self.words.update(words)
        return Typed(self.hosts.get(address, self.machine), self._say(command), self.screen).end()
