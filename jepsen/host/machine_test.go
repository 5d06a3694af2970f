// SPDX-License-Identifier: Apache-2.0
package host

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A program on a machine of its own leaves one of each behind, and takes a file that is not its own.
const careless = `setsid sleep 4321 &
mkdir /var/tmp/mounted && mount --bind /var/tmp /var/tmp/mounted
for group in /sys/fs/cgroup/*/; do [ ! -e "$group/cgroup.procs" ] || mkdir "$group/left"; done
frozen=/sys/fs/cgroup/freezer/left # where there is one, Close has a process to end that no signal reaches
[ ! -e $frozen ] || { setsid sleep 5433 & echo $! >$frozen/cgroup.procs; echo FROZEN >$frozen/freezer.state; }
rm "$1/sub0/file0"`

func TestWhatIsLeftOnAMachineIsFoundAndNothingElse(t *testing.T) {
	s := openSite(t)
	m, err := s.NewMachine("x1")
	if err != nil {
		t.Fatal(err)
	}
	before, err := s.Inventory(m)
	if err != nil {
		t.Fatal(err)
	}
	run := func(script string) []string {
		p, err := s.NewProcess("x1", "careless", []string{"sh", "-c", script, "careless", m.Keep()}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		if !p.Ended(5*time.Second) || p.State() != "exit status 0" {
			said, _ := os.ReadFile(p.Log)
			t.Fatalf("%s: %s", p.State(), said)
		}
		after, err := s.Inventory(m)
		if err != nil {
			t.Fatal(err)
		}
		return before.Difference(after)
	}
	if got := run("sleep 0.01; echo >/var/tmp/mine; rm /var/tmp/mine"); len(got) > 0 {
		t.Errorf("a program that cleans up has left %q", got)
	}
	got := strings.Join(run(careless), "\n")
	wanted := []string{"process sleep 4321 is left", "mount /var/tmp/mounted is left", "file /var/tmp/mounted is left",
		"file " + filepath.Join(m.Keep(), "sub0/file0")}
	if m.Limits() {
		wanted = append(wanted, "control group /sys/fs/cgroup/")
	}
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("not found: %s; found\n%s", want, got)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, group := range m.groups {
		if _, err := os.Stat(group); err == nil {
			t.Errorf("%s is left behind", group)
		}
	}
}

func TestAProcessOnAMachineIsTheProgramItselfAndSeesNobodyElse(t *testing.T) {
	s := openSite(t)
	if _, err := s.NewMachine("x2"); err != nil {
		t.Fatal(err)
	}
	p, err := s.NewProcess("x2", "looker", []string{"sh", "-c", "set -- /proc/[0-9]*; echo $#; exec sleep 1000"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	said := ""
	for i := 0; i < 500 && said == ""; i++ {
		time.Sleep(10 * time.Millisecond)
		text, _ := os.ReadFile(p.Log)
		said = strings.TrimSpace(string(text))
	}
	if said != "3" { // init, its sleep, and the shell
		t.Errorf("%q processes are seen", said)
	}
	if !p.End(syscall.SIGKILL, 5*time.Second) || p.State() != "signal: killed" {
		t.Errorf("killed, and it is %q", p.State())
	}
}

func TestADiskWhosePowerWasCutComesBackBesideAMachineThatHasItsMounts(t *testing.T) {
	s := openSite(t)
	d, err := s.NewDisk("x1", "ext4")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.NewMachine("x2"); err != nil {
		t.Fatal(err)
	}
	for _, step := range []func() error{d.CutPower, d.Unmount, d.Mount, d.Fill, d.Free} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAMachineThatWouldHideTheRunsFilesIsRefused(t *testing.T) {
	for dir, refused := range map[string]bool{"/var/tmp/checkout/build": true, "/run": true, "/var/tmp2/build": false, "/home/run": false} {
		if err := Visible(dir); (err != nil) != refused {
			t.Errorf("%s: %v", dir, err)
		}
	}
}

func TestAMountThatWentOutsideTooIsNotMissed(t *testing.T) {
	before := Inventory{"mount /a": 1, "outside mount /a": 1, "mount /b": 1, "outside mount /b": 1}
	after := Inventory{"outside mount /b": 1, "outside mount /c": 1}
	if got := strings.Join(before.Difference(after), ", "); got != "mount /b is gone" {
		t.Error(got)
	}
}
