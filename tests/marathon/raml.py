# SPDX-License-Identifier: Apache-2.0
"""Checks JSON against a directory of RAML libraries, as far as those of Marathon use the language."""

import pathlib
import re

import yaml

SCALARS = {"string": (str,), "datetime": (str,), "boolean": (bool,), "integer": (int,), "number": (int, float)}
SCALARS |= {"array": (list,), "object": (dict,)}
DATETIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"


class Loader(yaml.SafeLoader):
    """The included files are only examples."""


Loader.add_constructor("!include", lambda *_: None)


class Types:
    def __init__(self, directory: pathlib.Path):
        self.files = {path.stem: yaml.load(path.read_text(), Loader) for path in directory.glob("*.raml")}

    def check(self, name: str, value) -> None:
        """`name` is FILE.TYPE."""
        self._named(*name.split("."), value, name)

    def _named(self, file: str, name: str, value, path: str) -> None:
        name = name.strip("() ")
        if "|" in name:
            faults = []
            for one in name.split("|"):
                try:
                    return self._named(file, one, value, path)
                except AssertionError as fault:
                    faults.append(str(fault))
            raise AssertionError(faults)
        if name.endswith("[]"):
            return self._declared(file, {"type": "array", "items": name[:-2]}, value, path)
        if name in SCALARS:
            assert type(value) in SCALARS[name], f"{path}: {value!r} is no {name}"
            assert name != "datetime" or re.fullmatch(DATETIME, value), f"{path}: {value!r} is no time"
            return None
        if "." in name:
            library, name = name.split(".")
            file = pathlib.Path(self.files[file]["uses"][library]).stem
        return self._declared(file, self.files[file]["types"][name], value, path)

    def _declared(self, file: str, rules, value, path: str) -> None:
        rules = {"type": rules} if isinstance(rules, str) else rules
        self._named(file, rules.get("type", "object" if "properties" in rules else "string"), value, path)
        assert "enum" not in rules or value in rules["enum"], f"{path}: {value!r} is not in {rules['enum']}"
        assert "pattern" not in rules or re.search(rules["pattern"], value), f"{path}: {value!r} has another pattern"
        assert "minimum" not in rules or value >= rules["minimum"], f"{path}: {value} is too small"
        assert "maximum" not in rules or value <= rules["maximum"], f"{path}: {value} is too large"
        for key in ("minLength", "minItems"):
            assert key not in rules or len(value) >= rules[key], f"{path}: {value!r} is too short"
        for i, item in enumerate(value if "items" in rules else ()):
            self._declared(file, rules["items"], item, f"{path}[{i}]")
        for key, inner in (rules.get("properties") or {}).items():
            is_pattern = key.startswith("/")
            names = [one for one in value if (re.search(key[1:-1], one) if is_pattern else one == key.rstrip("?"))]
            assert names or is_pattern or key.endswith("?"), f"{path} lacks {key}"
            for one in names:
                self._declared(file, inner, value[one], f"{path}.{one}")
