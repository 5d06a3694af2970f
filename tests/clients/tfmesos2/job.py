# SPDX-License-Identifier: Apache-2.0
"""A job of tfmesos2, unmodified. It prints its worker's address once the worker has reported its port."""

import tfmesos2

with tfmesos2.cluster([{"name": "worker", "num": 1, "mem": 64}], client_ip="127.0.0.1", readiness_timeout=240) as c:
    print("ready", *c.cluster_def["worker"], flush=True)
