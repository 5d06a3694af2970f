module conclave.example/tests/campaigns/sites

go 1.27
