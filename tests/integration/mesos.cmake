# Coming from Mesos: its flags, its files in /etc, its credentials and ACLs.
conclave_pytest(test_mesos_flags test_mesos_flags.py 900)
conclave_pytest(test_mesos_import test_mesos_import.py 900)
conclave_pytest(test_mesos_cluster test_mesos_cluster.py 900)
