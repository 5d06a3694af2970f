# SPDX-License-Identifier: Apache-2.0
# snakemake --profile DIR runs each step as a batch. Snakemake finds the two scripts beside this file.
executor: cluster-generic
cluster-generic-submit-cmd: conclave batch run -d --name {name} --cpus {threads} --mem {resources.mem_mb}
cluster-generic-status-cmd: status.sh
cluster-generic-cancel-cmd: cancel.sh
default-resources:
  mem_mb: 500
jobs: 100
