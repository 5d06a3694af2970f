# Windows of maintenance, zones, hints at slips, and the right to run only in images.
conclave_pytest(test_maintenance_commands test_maintenance_commands.py 600)
conclave_pytest(test_hints test_hints.py 900)
conclave_pytest(test_confined ../containers/test_confined.py 900)
conclave_pytest(test_teams ../containers/test_teams.py 900)
