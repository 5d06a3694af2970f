// SPDX-License-Identifier: Apache-2.0
package host

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strings"
)

// Inventory is what there is on a host beside the work directory of its programs: each thing and how often.
type Inventory map[string]int

// outside marks the mounts that the harness itself has from its machine. Hosts inherit them, and when another program
// removes the directory of one, it goes in every namespace.
const outside = "outside "

// Difference of two inventories: "KIND WHAT is gone" or "... is left", sorted.
func (before Inventory) Difference(after Inventory) []string {
	var out []string
	for what, n := range before {
		wentOutside := after[outside+what] < before[outside+what]
		if after[what] < n && !wentOutside && !strings.HasPrefix(what, outside) {
			out = append(out, what+" is gone")
		}
	}
	for what, n := range after {
		if before[what] < n && !strings.HasPrefix(what, outside) {
			out = append(out, what+" is left")
		}
	}
	sort.Strings(out)
	return out
}

// Inventory counts processes, mounts, control groups and files of the host.
func (s *Site) Inventory(m *Machine) (Inventory, error) {
	out := Inventory{}
	for _, pid := range pidsIn(s.path(m.name)) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err != nil {
			continue // ended meanwhile
		}
		if words := strings.Join(strings.Fields(strings.ReplaceAll(string(text), "\x00", " ")), " "); words != "" {
			out["process "+cut(words)]++
		}
	}
	text, err := os.ReadFile(m.proc("mountinfo"))
	if err != nil {
		return nil, err
	}
	for _, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}
		// What runs beside this one mount comes and goes here too, under their names.
		if name := filepath.Base(fields[4]); !strings.HasPrefix(name, prefix) || strings.HasPrefix(name, s.namespace("")) {
			out["mount "+fields[4]]++
		}
	}
	if text, err = os.ReadFile("/proc/self/mountinfo"); err != nil {
		return nil, err
	}
	for _, line := range strings.Split(string(text), "\n") {
		if fields := strings.Fields(line); len(fields) >= 5 && !strings.HasPrefix(filepath.Base(fields[4]), prefix) {
			out[outside+"mount "+fields[4]]++
		}
	}
	for point, group := range m.groups {
		err := filepath.WalkDir(group, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				out["control group "+point+strings.TrimPrefix(path, group)]++
			}
			return nil // a group may go while we look
		})
		if err != nil {
			return nil, err
		}
	}
	for _, dir := range []string{m.keep, m.root("run"), m.root("var/tmp"), m.root("dev/shm")} {
		if err := files(dir, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func cut(text string) string {
	if len(text) > 200 {
		return text[:200] + "..."
	}
	return text
}

// files adds each file with what is in it.
func files(dir string, out Inventory) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		what := ""
		if entry.Type().IsRegular() {
			data, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			what = fmt.Sprintf(" (%d bytes, %.40q)", len(data), data)
		}
		if at := strings.Index(path, "/root/"); strings.HasPrefix(path, "/proc/") && at > 0 {
			path = path[at+len("/root"):]
		}
		out["file "+path+what]++
		return nil
	})
}
