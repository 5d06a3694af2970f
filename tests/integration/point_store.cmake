# SPDX-License-Identifier: Apache-2.0
conclave_pytest(test_point_crashes ../containers/test_point_crashes.py 600)
conclave_pytest(test_point_store ../containers/test_point_store.py 600)
conclave_pytest(test_snapshot_upgrade test_snapshot_upgrade.py 600)
