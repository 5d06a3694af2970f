// SPDX-License-Identifier: Apache-2.0

//go:build tools

// Package tools keeps the dependencies of mesos-go's own programs in go.mod. install.sh builds those programs.
package tools

import (
	_ "github.com/mesos/mesos-go/api/v1/cmd/example-executor"
	_ "github.com/mesos/mesos-go/api/v1/cmd/msh"
)
