#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# cancel.sh BATCH...: Snakemake takes only a program without arguments for this.
exec conclave batch cancel "$@"
