# SPDX-License-Identifier: Apache-2.0
conclave_pytest(test_point_crashes ../containers/test_point_crashes.py 600)
conclave_pytest(test_point_store ../containers/test_point_store.py 600)
conclave_pytest(test_snapshot_upgrade test_snapshot_upgrade.py 600)
conclave_pytest(test_backup_agents ../containers/test_backup_agents.py 900)
conclave_pytest(test_backup_setup ../containers/test_backup_setup.py 900)
conclave_pytest(test_backup_faults ../containers/test_backup_faults.py 900)
conclave_pytest(test_backup_leader ../containers/test_backup_leader.py 900)
