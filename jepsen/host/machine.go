// SPDX-License-Identifier: Apache-2.0
package host

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Machine makes a host's processes, mounts, control groups and temporary directories its own, as those of a real one are. So a program
// finds nothing there but what was started there, and what it leaves behind can be counted (inventory.go).
type Machine struct {
	name   string
	init   *exec.Cmd         // pid 1 of the host: reaps, and ends everything when it is killed
	groups map[string]string // mount point of a hierarchy -> the host's group in it; empty where the machine permits none
	keep   string            // a directory with files that nobody may touch; every task may see it
}

// machineInit is pid 1. It joins the host's groups, takes a view of the control groups that begins there, and temporary directories
// that are empty. Its own group is a leaf: a group with processes in it could hand no controllers down.
const machineInit = `set -e
name=$1; shift
for pair; do echo 0 >"${pair#*=}/cgroup.procs"; done
exec unshare --cgroup sh -c '
set -e
name=$1; shift
mount --make-rslave /
mount -t proc proc /proc
for pair; do
    mount --bind "${pair#*=}" "${pair%%=*}"
    mkdir "${pair%%=*}/init"
    echo 0 >"${pair%%=*}/init/cgroup.procs"
done
for dir in /run /var/tmp /dev/shm; do mount -t tmpfs -o size=64m tmpfs "$dir"; done
echo "$name" >/run/jepsen-host
while :; do sleep 86400 & wait; done
' init "$name" "$@"`

// covered are the directories that machineInit covers with empty ones.
var covered = []string{"/run", "/var/tmp", "/dev/shm"}

// Visible refuses an absolute path that the programs of a machine would not find.
func Visible(path string) error {
	for _, dir := range covered {
		if strings.HasPrefix(path+"/", dir+"/") {
			return fmt.Errorf("%s is hidden from hosts, which have a %s of their own: put it elsewhere", path, dir)
		}
	}
	return nil
}

// startTime is how long a host may take to begin.
const startTime = 60 * time.Second

// NewMachine makes one of the hosts a machine of its own. Disks that its programs need are mounted before.
func (s *Site) NewMachine(name string) (*Machine, error) {
	if err := Visible(s.Dir); err != nil {
		return nil, err
	}
	m := &Machine{name: name, groups: s.makeGroups(name), keep: filepath.Join(s.Dir, "keep", name)}
	if err := makeKeep(m.keep); err != nil {
		return nil, err
	}
	args := []string{"--net=" + s.path(name), "--", "sh", "-c", machineInit, "init", name}
	for point, group := range m.groups {
		args = append(args, point+"="+group)
	}
	m.init = exec.Command("nsenter", args...)
	m.init.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"}
	said, err := os.Create(filepath.Join(s.Dir, name+"-init.log"))
	if err != nil {
		return nil, err
	}
	defer said.Close()
	m.init.Stdout, m.init.Stderr = said, said
	m.init.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, fmt.Errorf("the site is closed")
	}
	if err := m.init.Start(); err != nil {
		return nil, err
	}
	s.machines[name] = m
	go func() { _ = m.init.Wait() }()
	for deadline := time.Now().Add(startTime); ; time.Sleep(2 * time.Millisecond) {
		if told, err := os.ReadFile(m.root("run/jepsen-host")); err == nil && strings.TrimSpace(string(told)) == name &&
			asleep(pidsIn(s.path(name))) {
			return m, nil
		}
		if time.Now().After(deadline) {
			why, _ := os.ReadFile(said.Name())
			return nil, fmt.Errorf("host %s did not begin within %v: %s", name, startTime, strings.TrimSpace(string(why)))
		}
	}
}

// asleep: pid 1 has nothing to do any more, and the process that it waits for is what it will be.
func asleep(pids []int) bool {
	for _, pid := range pids {
		words, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err == nil && strings.HasPrefix(string(words), "sleep") {
			return true
		}
	}
	return false
}

// Limits tells whether the host's programs can make control groups.
func (m *Machine) Limits() bool { return len(m.groups) > 0 }

// Keep is the directory whose files must stay as they are.
func (m *Machine) Keep() string { return m.keep }

func (m *Machine) proc(what string) string {
	return fmt.Sprintf("/proc/%d/%s", m.init.Process.Pid, what)
}

// root is a path as the host sees it.
func (m *Machine) root(path string) string { return m.proc("root/" + path) }

// wrap puts the words before a program's that take it to the host's groups, mounts and network. The pid stays.
func (m *Machine) wrap(network string, argv []string) []string {
	join := `while [ "$1" != -- ]; do echo 0 >"$1/cgroup.procs" || exit 1; shift; done; shift; exec "$@"`
	out := []string{"sh", "-c", join, "join"}
	for _, group := range m.groups {
		out = append(out, group)
	}
	out = append(out, "--", "nsenter", "--net="+network, "--cgroup="+m.proc("ns/cgroup"), "--mount="+m.proc("ns/mnt"), "--")
	return append(out, argv...)
}

// start starts a program as a process of the host: the child of a thread whose children stand in the host's namespace.
func (m *Machine) start(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	home, err := os.Open("/proc/self/ns/pid")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer home.Close()
	away, err := os.Open(m.proc("ns/pid"))
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer away.Close()
	if err := setns(away, syscall.CLONE_NEWPID); err != nil {
		runtime.UnlockOSThread()
		return err
	}
	err = cmd.Start()
	if back := setns(home, syscall.CLONE_NEWPID); back != nil {
		return fmt.Errorf("%w (and no way back to our own namespace: %v)", back, err) // the thread ends, locked as it is
	}
	runtime.UnlockOSThread()
	return err
}

// makeGroups makes a group for the host in every hierarchy, below our own; none where one of them does not permit it.
func (s *Site) makeGroups(name string) map[string]string {
	out := map[string]string{}
	for point, own := range hierarchies() {
		group := filepath.Join(own, s.namespace(name))
		if err := os.Mkdir(group, 0o755); err != nil {
			removeGroups(out)
			return nil
		}
		out[point] = group
		// A new group of cpuset has no processors and takes no process, unless it is told to take after its parent.
		_ = os.WriteFile(filepath.Join(group, "cgroup.clone_children"), []byte("1"), 0)
		for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
			if have, err := os.ReadFile(filepath.Join(own, file)); err == nil {
				_ = os.WriteFile(filepath.Join(group, file), have, 0)
			}
		}
	}
	return out
}

// hierarchies finds the mounted hierarchies of control groups: mount point -> the directory of our own group.
func hierarchies() map[string]string {
	own := map[string]string{}
	text, _ := os.ReadFile("/proc/self/cgroup")
	for _, line := range strings.Split(string(text), "\n") {
		if parts := strings.SplitN(line, ":", 3); len(parts) == 3 {
			own[parts[1]] = parts[2]
		}
	}
	out := map[string]string{}
	text, _ = os.ReadFile("/proc/self/mountinfo")
	for _, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		for i := 6; i+3 < len(fields); i++ {
			if fields[i] != "-" || !strings.HasPrefix(fields[i+1], "cgroup") || fields[3] != "/" {
				continue
			}
			for list, path := range own {
				if list == "" && fields[i+1] == "cgroup2" || list != "" && fields[i+1] == "cgroup" && sameControllers(list, fields[i+3]) {
					out[fields[4]] = filepath.Join(fields[4], path)
				}
			}
			break
		}
	}
	return out
}

// sameControllers: "cpu,cpuacct" stands among the mount options "rw,cpu,cpuacct".
func sameControllers(list, options string) bool {
	have := "," + options + ","
	for _, name := range strings.Split(list, ",") {
		if !strings.Contains(have, ","+name+",") {
			return false
		}
	}
	return true
}

// thaw lets every process below a group go on: one that is frozen cannot even be killed.
func thaw(group string) {
	_ = filepath.WalkDir(group, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.WriteFile(filepath.Join(path, "freezer.state"), []byte("THAWED"), 0)
			_ = os.WriteFile(filepath.Join(path, "cgroup.freeze"), []byte("0"), 0)
		}
		return nil
	})
}

// removeGroups removes groups with all that are below them, once nothing runs in them any more.
func removeGroups(groups map[string]string) {
	for _, group := range groups {
		for i := 0; i < 100 && removeTree(group) != nil; i++ {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// removeTree removes a group and those below it; their files go by themselves.
func removeTree(group string) error {
	entries, err := os.ReadDir(group)
	if os.IsNotExist(err) {
		return nil
	}
	for _, entry := range entries {
		if entry.IsDir() {
			_ = removeTree(filepath.Join(group, entry.Name()))
		}
	}
	return syscall.Rmdir(group)
}

// staleGroups are those of hosts whose run is no more.
func staleGroups() []string {
	var out []string
	for _, own := range hierarchies() {
		found, _ := filepath.Glob(filepath.Join(own, prefix+"[0-9]*-*"))
		for _, group := range found {
			if !ownerAlive(filepath.Base(group)) {
				out = append(out, group)
			}
		}
	}
	return out
}

// makeKeep fills a directory with what must never be touched.
func makeKeep(dir string) error {
	for i := 0; i < 4; i++ {
		path := filepath.Join(dir, "sub"+strconv.Itoa(i%2), "file"+strconv.Itoa(i))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(path), 0o644); err != nil {
			return err
		}
	}
	return nil
}
