conclave_pytest(test_user_data test_user_data.py 300)
conclave_pytest(test_cloud_agents test_cloud_agents.py 600)
