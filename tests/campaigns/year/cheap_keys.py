# SPDX-License-Identifier: Apache-2.0
"""Makes restic's key derivation cheap. At half a second for each command, it would take most of a night's CPU time."""

import hashlib
import itertools
import json
import urllib.request

from backup_targets import S3, password, repository_of
from cheap_repository import cheap_key

FILER = "http://127.0.0.1:8888/buckets/backups/site"  # where SeaweedFS keeps the objects of S3.url


def add(storage: S3, recovery_key: str, role: str | None) -> None:
    """Adds a second key with the same password. restic tries keys in the order of their names, so it comes first."""
    master_key = json.loads(storage.restic(recovery_key, role, "cat", "--no-lock", "masterkey"))
    key = cheap_key(master_key, password(recovery_key, role))
    files = (json.dumps(key | {"hostname": str(number)}).encode() for number in itertools.count())
    file = next(one for one in files if hashlib.sha256(one).hexdigest().startswith("0000"))
    url = f"{FILER}/{repository_of(recovery_key, role)}/keys/{hashlib.sha256(file).hexdigest()}"
    urllib.request.urlopen(urllib.request.Request(url, file, method="PUT"), timeout=60).close()
