# SPDX-License-Identifier: Apache-2.0
"""Each check must be able to fail: it is given a planted fault and has to find it."""
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent)]
sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / "dev")]
import check_core  # noqa: E402
import check_includes  # noqa: E402
import check_references  # noqa: E402
import check_release  # noqa: E402
import check_text  # noqa: E402
from judge import judge  # noqa: E402
from source_rules import TOP, Rules  # noqa: E402


class Judge(unittest.TestCase):
    def test_an_area_passes_only_with_exit_0_and_a_closing_line(self):
        self.assertEqual(judge(0, 9, "x\n3 passed, 0 failed, 0 skipped\n", set()), (3, 0, 0, ""))
        self.assertEqual(judge(1, 9, "3 passed, 0 failed, 0 skipped\n", set()), (3, 1, 0, "exited 1"))
        self.assertEqual(judge(0, 9, "all is well\n", set())[1:], (1, 0, "printed no closing line"))
        self.assertEqual(judge(124, 9, "3 passed, 0 failed, 0 skipped\n", set())[1], 1)

    def test_a_failure_counts_even_when_the_runner_exits_0(self):
        self.assertEqual(judge(0, 9, "3 passed, 2 failed, 0 skipped\n", set()), (3, 2, 0, "2 failed"))

    def test_an_area_that_ran_nothing_fails(self):
        self.assertEqual(judge(0, 9, "0 passed, 0 failed, 0 skipped\n", set())[3], "ran no test")

    def test_a_skip_needs_a_name_and_a_permission(self):
        log = "SKIP unit/a/b no cgroups\n3 passed, 0 failed, 1 skipped\n"
        self.assertEqual(judge(0, 9, log, {"unit/a/b"}), (3, 0, 1, ""))
        self.assertIn("does not name", judge(0, 9, log, {"unit/a"})[3])
        self.assertIn("named 0", judge(0, 9, "3 passed, 0 failed, 1 skipped\n", set())[3])

    def test_the_last_closing_line_counts(self):
        log = "1 passed, 0 failed, 0 skipped\n1 passed, 1 failed, 0 skipped\n"
        self.assertEqual(judge(0, 9, log, set())[1], 1)


class Includes(unittest.TestCase):
    def faults(self, name, text):
        return check_includes.faults_of(Rules(), name, text)

    def test_arrows_point_down_only(self):
        self.assertEqual(self.faults("src/wire/x.c", '#include "base/buf.h"\n'), [])
        self.assertIn("may not include", self.faults("src/base/x.c", '#include "wire/resources.h"\n')[0])
        self.assertIn("may not include", self.faults("src/consensus/x.c", '#include "scheduler/state/state.h"\n')[0])
        self.assertIn("belongs to", self.faults("src/scheduler/master.c", "#include <raft.h>\n")[0])

    def test_uv_and_shells_stay_out_of_pure_files(self):
        self.assertIn("uv.h", self.faults("src/scheduler/state/state.c", "#include <uv.h>\n")[0])
        self.assertEqual(self.faults("src/scheduler/master.c", "#include <uv.h>\n"), [])
        self.assertIn("not pure", self.faults("src/scheduler/node/lag.c", '#include "scheduler/node/leader.h"\n')[0])

    def test_a_room_does_not_look_up(self):
        self.assertEqual(self.faults("src/scheduler/api/x.c", '#include "scheduler/state/state.h"\n'), [])
        self.assertIn("may not include", self.faults("src/scheduler/state/x.c", '#include "scheduler/api/api.h"\n')[0])

    def test_the_rules_themselves_cannot_point_up(self):
        self.assertEqual(check_includes.order_faults(Rules().directories), [])
        self.assertIn("from a to b points up", check_includes.order_faults({"a": ["b"], "b": ["a"]})[0])

    def test_the_rules_keep_to_the_nine_layers(self):
        layers = Rules().layers
        self.assertEqual(sorted(layers), sorted(path.name for path in (check_includes.TOP / "src").glob("*/")
                                                if path.is_dir()))
        self.assertEqual(len(layers), 9)
        self.assertEqual(check_includes.layer_faults(layers, {"agent/a": ["agent/b", "net/operator"]}), [])
        self.assertIn("may not use", check_includes.layer_faults(layers, {"agent/a": ["scheduler/state"]})[0])
        self.assertIn("no layer", check_includes.layer_faults(layers, {"ninth": ["base"]})[0])

    def test_a_directory_has_at_most_90_files(self):
        full = [f"src/a/{n}.c" for n in range(90)] + ["src/a/b/c.c"]
        self.assertEqual(check_includes.crowd_faults(full), [])
        self.assertIn("src/a: has 91 files", check_includes.crowd_faults(full + ["src/a/x.h"])[0])

    def test_a_new_room_needs_a_rule(self):
        self.assertIn("is not in", self.faults("src/scheduler/unheard_of/x.c", "")[0])

    def test_a_header_must_exist(self):
        self.assertIn("no header of ours", self.faults("src/wire/x.c", '#include "base/nothing.h"\n')[0])


class Core(unittest.TestCase):
    def faults(self, code):
        with tempfile.TemporaryDirectory() as directory:
            source, made = pathlib.Path(directory, "x.c"), pathlib.Path(directory, "x.o")
            source.write_text(code)
            subprocess.run(["gcc", "-O1", "-fPIE", "-c", str(source), "-o", str(made)], check=True)
            return check_core.faults_of("x.c", made)

    def test_plain_code_with_constant_tables_passes(self):
        self.assertEqual(self.faults('#include <string.h>\nstatic const char *const names[] = {"a", "b"};\n'
                                     "const char *f(int i, char *p) { memset(p, 0, 9); return names[i]; }\n"), [])

    def test_a_clock_a_random_number_a_file_and_the_environment_are_found(self):
        for call in ("time(0)", "rand()", 'open("x", 0)', 'getenv("x")', "uv_hrtime()", 'printf("%d", 1)'):
            code = "long time(long *); int rand(void); int open(const char *, int, ...); char *getenv(const char *);\n" \
                   "unsigned long uv_hrtime(void); int printf(const char *, ...);\n" \
                   f"long f(void); long f(void) {{ return (long){call}; }}\n"
            self.assertEqual(len(self.faults(code)), 1, call)

    def test_writable_globals_are_found_also_when_static(self):
        self.assertIn("writable global", self.faults("int f(void); int f(void) { static int n; return n++; }\n")[0])
        self.assertIn("writable global", self.faults("int n = 3;\n")[0])

    def test_float_arithmetic_is_found(self):
        self.assertIn("float", self.faults("double f(double a); double f(double a) { return a * 3; }\n")[0])


class Text(unittest.TestCase):
    def test_names_that_do_not_belong_in_the_tree_are_found(self):
        head = "/* SPDX-License-Identifier: Apache-2.0 */\n"
        self.assertEqual(check_text.faults_of("src/x.c", head + "int a; /* fine */\n"), [])
        for line in ("see https://pypi" ".org/x", "cd /wo" "rk/main", "read .." "/shared/x", "/* TO" "DO */", "int a; // no",
                     "  #if 0"):
            self.assertEqual(len(check_text.faults_of("src/x.c", head + line + "\n")), 1, line)

    def test_a_long_file_and_a_missing_licence_are_found(self):
        self.assertIn("801 lines", check_text.faults_of("src/x.c", "/* SPDX-License-Identifier: Apache-2.0 */\n" + "\n" * 800)[0])
        self.assertIn("SPDX", check_text.faults_of("src/x.c", "int a;\n")[0])
        self.assertIn("121 columns", check_text.faults_of("docs/x.md", "| a " * 30 + "|\n")[0])

    def test_only_the_compatibility_module_matches_the_text_of_messages(self):
        for line in ('strstr(s->reason, " depends on it")', '!strcmp(c->err.text, "Not found")',
                     "strstr(err->text, RELEASED_NO_LEADER)"):
            self.assertIn("branches on the text", check_text.message_faults("src/cli/x.c", line)[0], line)
            self.assertEqual(check_text.message_faults("src/base/released_text.c", line), [])
        self.assertEqual(check_text.message_faults("src/cli/x.c", 'strcmp(why, last) || strcmp(s->status, "failed")'), [])

    def test_a_kind_of_resource_is_known_to_its_module_alone(self):
        head = "/* SPDX-License-Identifier: Apache-2.0 */\n"
        for line in ("x = r->cpus;", "x.mem = 1;", 'amount(r, "gpus");', 'parse("cpus:4;mem:1");', "int64_t cpus;", 'f("ports:[1-2]");'):
            self.assertIn("names a kind", check_text.faults_of("src/agent/x.c", head + line + "\n")[0], line)
            self.assertEqual(check_text.faults_of("src/wire/resources_use.c", head + line + "\n"), [], line)
        for line in ("store->disk = disk;", 'log("disk: full");', "/* cpus:4 */"):
            self.assertEqual(check_text.faults_of("src/agent/x.c", head + line + "\n"), [], line)


class References(unittest.TestCase):
    DOCUMENT = "### starts_once\nA task is started once.\n- Enforced by `launch`.\n- Checked by `a_test`,\n  `judge`.\n"

    def test_what_the_document_names_must_exist(self):
        invariants = check_references.parse(self.DOCUMENT)
        self.assertEqual(invariants, {"starts_once": ("A task is started once.", ["launch"], ["a_test", "judge"])})
        source = "int launch(int a,\n           int b) {\n}\nstatic void a_test(void **s) {\n}\nfunc (r *Run) judge() {\n}\nint gone(void);\n"
        defined = check_references.definitions(source)
        self.assertEqual(defined, {"launch", "a_test", "judge"})
        self.assertEqual(check_references.document_faults(invariants, defined), [])
        self.assertIn("enforced by launch, which does not exist",
                      check_references.document_faults(invariants, defined - {"launch"})[0])
        untested = check_references.parse(self.DOCUMENT.partition("- Checked")[0])
        self.assertIn("does not say what it is checked by", check_references.document_faults(untested, defined)[0])

    def test_a_citation_must_lead_somewhere(self):
        invariants = check_references.parse(self.DOCUMENT)
        for text, faults in (("/* Invariant: holds. invariant starts_once */", 0), ("/* (invariants starts_once\n * and ends_once) */", 1),
                             ("/* invariant\n * ends_once */", 1), ("/* see I" "-07 */", 1), ("/* wire" " reference B.6 */", 1),
                             ("/* see the wire\n * reference */", 1)):
            self.assertEqual(len(check_references.citation_faults("src/x.c", text, invariants)), faults, text)

    def test_a_file_or_a_name_that_is_gone_is_found(self):
        files = check_references.endings(["src/base/buf.h", "docs/API.md"]) | {"raft.h"}
        for path, text, faults in (("src/x.c", '/* See buf.h, base/buf.h and raft.h. */ "gone.c"', 0), ("src/x.c", "/* See gone.h. */", 1),
                                   ("docs/x.md", "`src/base/buf.h` [API](API.md) fuzz_NAME.c", 0), ("docs/x.md", "base/gone.c", 1)):
            self.assertEqual(len(check_references.file_faults(path, text, files)), faults, text)
        self.assertEqual(check_references.name_faults("docs/x.md", "`state_apply` `state_apply()`", {"state_apply"}), [])
        self.assertIn("no source has", check_references.name_faults("docs/x.md", "`state_gone`", {"state_apply"})[0])

    def test_a_link_leads_to_a_heading(self):
        documents = {"docs/A.md": check_references.anchors("# Back up, and `restore`\n```\n# on HOST\n```\n## Two--x\n")}
        self.assertEqual(documents, {"docs/A.md": {"back-up-and-restore", "two--x"}})
        for path, text, faults in (("docs/A.md", "[a](#two--x) [b](A.md#back-up-and-restore) [c](A.md)", 0), ("docs/A.md", "\n[a](#on-host)", 1),
                                   ("README.md", "[a](docs/A.md#two--x)", 0), ("README.md", "[a](docs/B.md#two--x)", 1)):
            self.assertEqual(len(check_references.link_faults(path, text, documents)), faults, text)

    def test_a_message_points_to_a_page_and_its_heading(self):
        documents = {"docs/A-B.md": {"lock-a-host-out"}, "docs/CD.md": set()}
        for text, faults in (('"see Lock a host out in A-B.md"', 0), ('"see Lock a host "\n  "out in A-B.md"', 0), ("doc/CD.md, README.md", 0),
                             ("docs/A-B.md, 'Lock a host out'", 0), ('"see Lock a host out in CD.md"', 1), ('docs/A-B.md, "Lock"', 1),
                             ("/* docs/CD.md,\n * 'Lock a host out' */", 1), ("file:/usr/share/doc/conclave/GONE.md", 1)):
            self.assertEqual(len(check_references.pointer_faults("src/x.c", text, documents)), faults, text)

    def test_a_comment_names_only_what_there_is(self):
        words = check_references.words_of('/* gone_a */ int here_b = f("there_c"); // gone_d\nint TASK_GONE;')
        self.assertEqual(words, {"int", "here_b", "f", "there_c", "TASK_GONE"})
        structs = check_references.structs_of("struct ops {\n    int on_end; /* at_once */\n};\n")
        self.assertEqual(structs, {"ops": {"int", "on_end"}})
        words.add("on_end")
        for text, faults in (("/* here_b and there_c, uv_run, here_* and x/gone_a.h */", 0), ("/* as\n * gone_a */", 1), ('"gone_a"; // gone_d', 1),
                             ("/* the task is GONE: see E_GONE */", 1), ("/* (struct ops: on_end) */", 0), ("/* (struct ops: on_end,\n * end) */", 1)):
            self.assertEqual(len(check_references.comment_faults("src/x.c", text, words, structs)), faults, text)
        self.assertEqual(check_references.comment_faults("src/x.c", "\n/* gone_a */", words, structs), ["src/x.c:2: no source has gone_a"])

    def test_a_term_stands_in_its_file_and_a_quotation_in_the_program(self):
        texts = {"src/a.h": "/* A voter has a\n * vote. */"}
        for text, faults in (("- **voter, learner**: two. `a.h`\n", 0), ("- **has a vote** (of x): one\n  more. `a.h`\n", 0), ("- **learner**: one. `a.h`\n", 1)):
            self.assertEqual(len(check_references.glossary_faults(text, texts)), faults, text)
        said = check_references.strings_of('f("node %" PRIu64 " of "\n  "%s is gone", id); g("other");')
        self.assertEqual(said, "node %u of %s is gone\nother")
        for text, faults in (('**"node N of\n  A is gone"**', 0), ('**"node N has gone"**', 1), ('a "quiet" word', 0)):
            self.assertEqual(len(check_references.quotation_faults(text, said)), faults, text)

    def test_operators_are_told_of_every_key_and_of_commands_that_exist(self):
        texts = {"src/scheduler/state/records.h": "#define CONFIG_KEYS(X) \\\n    X(1, a_ms, U64, 1) \\\n    X(2, b, U32, 2)\n\n#define X(3, c)\n"}
        self.assertEqual(check_references.to_explain(texts), {"a_ms", "b"})
        verbs = {("status", ""), ("members", "add"), ("run", "")}
        for text, faults in (("conclave members add, conclave status says, conclave run it", 0), ("conclave members lists them", 1)):
            self.assertEqual(len(check_references.casual_faults("src/x.c", text, verbs)), faults, text)
        for text, faults in (("`conclave status`, `conclave members add --peer X` conclave is", 0), ("`conclave members`", 0),
                             ("`conclave run ls`", 0), ("`conclave members eat`", 1), ("`conclave gone`", 1),
                             ("```\nconclave status --lies  # --no flag\n```", 1)):
            self.assertEqual(len(check_references.command_faults("docs/x.md", text, verbs, {"peer"})), faults, text)


class Release(unittest.TestCase):
    def test_a_test_switch_in_a_binary_is_found(self):
        with tempfile.TemporaryDirectory() as directory:
            source, made = pathlib.Path(directory, "x.c"), str(pathlib.Path(directory, "x"))
            script = TOP / "tools/check_release.py"
            for code, status in (("int main(void) { return 0; }", 0),
                                 ("static int guard_test_bits; int main(int c, char **v) { (void)v; return guard_test_bits = c; }", 1)):
                source.write_text(code)
                subprocess.run(["gcc", "-O0", str(source), "-o", made], check=True)
                self.assertEqual(subprocess.run([sys.executable, str(script), made], capture_output=True, check=False).returncode, status)


if __name__ == "__main__":
    unittest.main()
