// SPDX-License-Identifier: Apache-2.0
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"conclave/jepsen/edn"
	"conclave/jepsen/host"
)

// Agents on machines of their own, and what the nemesis may do to them (nemesis.Hosts).

const (
	hostTasks   = 16              // tasks of a crowd that fit on one machine
	settleLimit = 5 * time.Second // for what is ending when the inventory is taken
)

// hostScript is what a crowd's tasks run. Each holds a lock for as long as anything of it lives, and does what careless tasks do:
// it leaves a process and a file behind, and every third one a directory of the host that it has mounted in its sandbox.
const hostScript = `# usage: task.sh TASK LAUNCH SECONDS
base='%s'
read -r agent </run/jepsen-host
task=$1 launch=$2
ledger=$base/ledger/$agent
ended() { echo "end $task $launch $agent $$ $(date +%%s%%N) $1" >>"$ledger"; }
begun=$(date +%%s%%N) || exit 143 # before the trap: a signal that ended only date would leave a line without a time
trap 'ended TERM; kill "$sleeper"; exit 143' TERM
echo "start $task $launch $agent $$ $begun" >>"$ledger"
exec 9>"$base/alive/$task"
flock 9
setsid sleep 86400 &
echo "$task" >"/var/tmp/left-$task"
if [ $((launch %% 3)) = 0 ]; then
    mkdir mounted && mount --bind "$base/keep/$agent" mounted
fi
sleep "$3" &
sleeper=$!
wait "$sleeper"
trap '' TERM
ended done
`

// machines makes the agents' hosts, each with a disk for its work directory.
func (c *cluster) makeMachines(o options) error {
	for i := 1; i <= o.agents; i++ {
		name := fmt.Sprintf("a%d", i)
		d, err := c.site.NewDisk(name, "ext4")
		if err != nil {
			return err
		}
		m, err := c.site.NewMachine(name)
		if err != nil {
			return err
		}
		before, err := c.site.Inventory(m)
		if err != nil {
			return err
		}
		c.agentDisks, c.machines, c.before = append(c.agentDisks, d), append(c.machines, m), append(c.before, before)
	}
	return nil
}

// agentFlags are those of an agent that depend on where it stands.
func (c *cluster) agentFlags(dir string, i int) []string {
	name := fmt.Sprintf("a%d", i)
	if len(c.machines) == 0 {
		return []string{"--work-dir", filepath.Join(dir, name), "--hostname", name, "--resources", "cpus:32;mem:16384;disk:10000"}
	}
	out := []string{"--work-dir", c.workDirectory(i), "--hostname", name, "--keep", "10",
		"--resources", fmt.Sprintf("cpus:%.1f;mem:16384;disk:10000", float64(hostTasks)/10)}
	if c.machines[i-1].Limits() {
		out = append(out, "--cgroups")
	}
	return out
}

func (c *cluster) workDirectory(i int) string { return filepath.Join(c.agentDisks[i-1].Path, "work") }

func (c *cluster) Agents() int { return len(c.machines) }

func (c *cluster) KillAgent(id int) error {
	if !c.agents[id-1].End(syscall.SIGKILL, 10*time.Second) && c.agents[id-1].Pid() != 0 {
		return fmt.Errorf("a%d outlived SIGKILL", id)
	}
	return nil
}

func (c *cluster) StartAgent(id int) error {
	if c.agents[id-1].Pid() != 0 {
		return nil
	}
	return c.agents[id-1].Start()
}

// PauseAgent of what has ended by itself is no fault of the harness, as with masters.
func (c *cluster) PauseAgent(id int) error {
	_ = c.agents[id-1].Pause()
	return nil
}

func (c *cluster) ResumeAgent(id int) error {
	_ = c.agents[id-1].Resume()
	return nil
}

// CutHosts shares the cuts of agents with CutAgents.
func (c *cluster) CutHosts(ids []int) error {
	c.cutAgents = nil
	for _, id := range ids {
		for _, master := range c.masters {
			agent := c.agents[id-1].Host
			c.cutAgents = append(c.cutAgents, host.Pair{From: agent, To: master.Host}, host.Pair{From: master.Host, To: agent})
		}
	}
	return c.site.Cut(append(append([]host.Pair{}, c.cutMasters...), c.cutAgents...))
}

func (c *cluster) FillHost(id int) error { return c.agentDisks[id-1].Fill() }
func (c *cluster) FreeHost(id int) error { return c.agentDisks[id-1].Free() }

// LoseDirectory goes on until the directory is gone, because shims outlive their agent and may write into it meanwhile.
func (c *cluster) LoseDirectory(id int) error {
	for deadline := time.Now().Add(settleLimit); ; {
		err := os.RemoveAll(c.workDirectory(id))
		if !errors.Is(err, syscall.ENOTEMPTY) || time.Now().After(deadline) {
			return err
		}
	}
}

// shims finds the shims on an agent's host: pid -> task.
func (c *cluster) shims(id int) map[int]string {
	out := map[int]string{}
	for _, pid := range c.site.Pids(c.agents[id-1].Host) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		words := strings.Split(string(text), "\x00")
		if err != nil || len(words) < 4 || words[1] != "shim" || words[2] != "--dir" {
			continue
		}
		tasks, err := os.ReadDir(filepath.Join(words[3], "tasks")) // of its container
		if err != nil {
			continue // its directory was lost: no agent can tell of it any more
		}
		for _, task := range tasks {
			out[pid] = task.Name()
		}
	}
	return out
}

func (c *cluster) StrikeShims(id, n int, signal syscall.Signal) ([]string, error) {
	var tasks []string
	for pid, task := range c.shims(id) {
		if len(tasks) == n {
			break
		}
		if err := syscall.Kill(pid, signal); err == nil {
			tasks = append(tasks, task)
		}
	}
	c.struck = append(c.struck, tasks...)
	return tasks, nil
}

func (c *cluster) EndTasks(tasks []string) { c.endTasks(tasks) }

// takeInventory notes what is on each host that was not there before the agents began, or is there no more. What is ending has a
// moment.
func (c *cluster) takeInventory() error {
	for i, m := range c.machines {
		var different []string
		for deadline := time.Now().Add(settleLimit); ; time.Sleep(50 * time.Millisecond) {
			now, err := c.site.Inventory(m)
			if err != nil {
				return err
			}
			if different = c.before[i].Difference(now); len(different) == 0 || time.Now().After(deadline) {
				break
			}
		}
		for _, what := range different {
			c.recorder.Event("run", "inventory", edn.Map{"host": c.agents[i].Host, "what": what})
		}
	}
	return nil
}
