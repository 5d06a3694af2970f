// SPDX-License-Identifier: Apache-2.0
package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"conclave/jepsen/edn"
	"conclave/jepsen/history"
	"conclave/jepsen/mesos"
)

const (
	keeperRole   = "keeper"
	keeperDisk   = 64.0
	markPause    = 100 * time.Millisecond // between two operations on marks
	keeperSettle = 3 * time.Second        // on one stream without a call, before the last reading
	markMem      = 8.0
	marksMax     = 24 // of one agent; with three agents that is more than the limit allows

	// KeeperLimit is the limit of the role, in MB of memory.
	KeeperLimit = 512
	// DataLost is the exit status of a task that finds fewer rows than were written.
	DataLost = 7
)

// Keeper is W-10, a stateful framework. On each agent it reserves room for one task and makes a persistent volume, to which
// task after task appends a row. Beside that it makes and releases marks: small reservations, each with a label of its own.
// It has one goroutine for all of this, and learns what it has done only from offers and statuses.
type Keeper struct {
	Masters  func() []string
	Client   *mesos.Client
	Recorder *history.Recorder
	Seed     int64
	Closing  atomic.Bool // it takes no more offers, reads what is reserved, and ends

	rng     *rand.Rand
	id      string
	stream  *mesos.Stream
	count   int
	limited bool
	rows    map[string]map[string]bool // tasks that have finished, by agent
	read    time.Time
	marked  time.Time
	doomed  sync.Map // ids of tasks, until their KILL is taken
}

// Kill has it end those of the tasks that are its own. Any goroutine may call it.
func (k *Keeper) Kill(tasks []string) {
	for _, id := range tasks {
		if strings.HasPrefix(id, "keeper-") {
			k.doomed.Store(id, nil)
		}
	}
}

func (k *Keeper) killDoomed(ctx context.Context) {
	k.doomed.Range(func(id, _ any) bool {
		taken := k.send(ctx, "KILL", object{"task_id": value(id.(string))})
		if taken {
			k.doomed.Delete(id)
		}
		return taken
	})
}

// Run returns when ctx ends, or after the last reading.
func (k *Keeper) Run(ctx context.Context) {
	k.rng, k.rows = rand.New(rand.NewSource(k.Seed)), map[string]map[string]bool{}
	for at := 0; ctx.Err() == nil; at++ {
		info := object{"user": "root", "name": "keeper", "role": keeperRole, "failover_timeout": 600, "checkpoint": true,
			"capabilities": []object{{"type": "RESERVATION_REFINEMENT"}}}
		call := object{"type": "SUBSCRIBE", "subscribe": object{"framework_info": info}}
		if k.id != "" {
			info["id"], call["framework_id"] = value(k.id), value(k.id)
		}
		masters := k.Masters()
		var err error
		if k.stream, err = k.Client.Subscribe(ctx, masters[at%len(masters)], call, streamQuiet); err == nil && k.follow(ctx) {
			return
		}
		pause(ctx, 100*time.Millisecond)
	}
}

// follow takes events until the stream ends. True: the last reading is made.
func (k *Keeper) follow(ctx context.Context) bool {
	defer k.stream.Close()
	var closing time.Time
	for {
		event, err := k.stream.Next()
		switch {
		case err != nil || event.Error != nil:
			return false
		case event.Subscribed != nil:
			k.id = event.Subscribed.FrameworkID.Value
		case event.Offers != nil:
			for i := range event.Offers.Offers {
				k.answer(ctx, &event.Offers.Offers[i])
			}
		case event.Update != nil:
			k.taskTold(ctx, &event.Update.Status)
		case event.Operation != nil:
			k.operationTold(ctx, &event.Operation.Status)
		}
		k.killDoomed(ctx)
		if closing.IsZero() && k.Closing.Load() {
			closing = time.Now()
		}
		last := !closing.IsZero() && time.Since(closing) > keeperSettle
		if (last || time.Since(k.read) > time.Second) && k.reading(ctx, last) && last {
			return true
		}
	}
}

// send ends the stream unless the call is taken, so that what it was about comes again.
func (k *Keeper) send(ctx context.Context, kind string, body object) bool {
	call := object{"type": kind, "framework_id": value(k.id), strings.ToLower(kind): body}
	taken := k.Client.Call(ctx, k.stream.Addr, k.stream.ID, call).Kind == history.OK
	if !taken {
		k.stream.Close()
	}
	return taken
}

func (k *Keeper) limit(ctx context.Context) bool {
	if !k.limited {
		quota := object{"role": keeperRole, "limits": object{"mem": object{"value": KeeperLimit}}}
		body, _ := json.Marshal(object{"type": "UPDATE_QUOTA", "update_quota": object{"quota_configs": []object{quota}}})
		answer, err := k.Client.Request(ctx, "POST", k.stream.Addr, "/api/v1", map[string]string{"Content-Type": "application/json"}, body)
		k.limited = err == nil && answer.Code == 200
	}
	return k.limited
}

func reserved(name string, amount float64, mark string) object {
	r := scalar(name, amount)
	r["reservations"] = []object{{"type": "DYNAMIC", "role": keeperRole,
		"labels": object{"labels": []object{{"key": "mark", "value": mark}}}}}
	return r
}

func keeperVolume() object {
	r := reserved("disk", keeperDisk, "home")
	r["disk"] = object{"persistence": object{"id": "rows"}, "volume": object{"container_path": "data", "mode": "RW"}}
	return r
}

func keeperRoom() []object {
	return []object{reserved("cpus", taskCpus, "home"), reserved("mem", taskMem, "home")}
}

func (k *Keeper) operation(agent, kind, mark string, body object) object {
	k.count++
	id := fmt.Sprintf("op-%d", k.count)
	k.Recorder.Event("keeper", "operation", edn.Map{"id": id, "agent": agent, "type": kind, "mark": mark})
	return object{"type": kind, "id": value(id), strings.ToLower(kind): body}
}

func (k *Keeper) write(agent string) object {
	k.count++
	id := fmt.Sprintf("keeper-%d", k.count)
	command := fmt.Sprintf(`[ "$(cat data/rows 2>/dev/null | wc -l)" -ge %d ] || exit %d; echo %s >>data/rows && sync data/rows data && sleep 0.5`,
		len(k.rows[agent]), DataLost, id)
	k.Recorder.Event("keeper", "write", edn.Map{"id": id, "agent": agent})
	task := object{"name": id, "task_id": value(id), "agent_id": value(agent), "command": object{"value": command},
		"resources": append(keeperRoom(), keeperVolume())}
	return object{"type": "LAUNCH", "launch": object{"task_infos": []object{task}}}
}

// plan is what it does with an offer.
func (k *Keeper) plan(offer *mesos.Offer) []object {
	agent, free, home, marks := offer.AgentID.Value, map[string]float64{}, map[string]bool{}, []string{}
	for _, r := range offer.Resources {
		switch mark := r.Mark(); {
		case r.Scalar == nil:
		case mark == "":
			free[r.Name] += r.Scalar.Value
		case mark == "home":
			home[r.Name] = home[r.Name] || r.Name != "disk" || r.Disk != nil
		default:
			marks = append(marks, mark)
		}
	}
	var out []object
	if home["cpus"] && home["mem"] && home["disk"] {
		out = append(out, k.write(agent))
	} else if k.rows[agent] == nil && len(home) == 0 && free["cpus"] >= taskCpus && free["mem"] >= taskMem && free["disk"] >= keeperDisk {
		room := append(keeperRoom(), reserved("disk", keeperDisk, "home"))
		return []object{k.operation(agent, "RESERVE", "home", object{"resources": room}),
			k.operation(agent, "CREATE", "home", object{"volumes": []object{keeperVolume()}})}
	}
	if time.Since(k.marked) < markPause {
		return out
	}
	k.marked = time.Now()
	if len(marks) > 0 && k.rng.Intn(3) == 0 {
		mark := marks[k.rng.Intn(len(marks))]
		out = append(out, k.operation(agent, "UNRESERVE", mark, object{"resources": []object{reserved("mem", markMem, mark)}}))
	} else if k.rows[agent] != nil && len(marks) < marksMax && free["mem"] >= markMem {
		mark := fmt.Sprintf("m%d", k.count)
		out = append(out, k.operation(agent, "RESERVE", mark, object{"resources": []object{reserved("mem", markMem, mark)}}))
	}
	return out
}

func (k *Keeper) answer(ctx context.Context, offer *mesos.Offer) {
	body := object{"offer_ids": []object{value(offer.ID.Value)}, "filters": object{"refuse_seconds": 0.2}}
	var operations []object
	if !k.Closing.Load() && k.limit(ctx) {
		operations = k.plan(offer)
	}
	if len(operations) == 0 {
		k.send(ctx, "DECLINE", body)
		return
	}
	body["operations"] = operations
	k.send(ctx, "ACCEPT", body)
}

func (k *Keeper) operationTold(ctx context.Context, s *mesos.OperationStatus) {
	k.Recorder.Event("keeper", "operation-status", edn.Map{"id": s.ID.Value, "state": s.State, "message": s.Message})
	if s.UUID.Value == "" {
		return
	}
	if k.rows[s.AgentID.Value] == nil {
		k.rows[s.AgentID.Value] = map[string]bool{}
	}
	k.send(ctx, "ACKNOWLEDGE_OPERATION_STATUS",
		object{"agent_id": value(s.AgentID.Value), "operation_id": value(s.ID.Value), "uuid": s.UUID.Value})
}

func (k *Keeper) taskTold(ctx context.Context, s *mesos.Status) {
	if mesos.Terminal(s.State) {
		k.Recorder.Event("keeper", "written", edn.Map{"id": s.TaskID.Value, "state": s.State, "message": s.Message})
	}
	if rows := k.rows[s.AgentID.Value]; rows != nil && s.State == "TASK_FINISHED" {
		rows[s.TaskID.Value] = true
	}
	if s.UUID != "" {
		k.send(ctx, "ACKNOWLEDGE", object{"agent_id": value(s.AgentID.Value), "task_id": value(s.TaskID.Value), "uuid": s.UUID})
	}
}

// reading notes what the leader has reserved for the role: "AGENT MARK MB" for each reservation of memory.
func (k *Keeper) reading(ctx context.Context, last bool) bool {
	var answer struct {
		Slaves []struct {
			ID       string
			Active   bool
			Reserved map[string][]mesos.Resource `json:"reserved_resources_full"`
		}
	}
	k.read = time.Now()
	if k.Client.Get(ctx, k.stream.Addr, "/slaves", &answer) != nil {
		return false
	}
	agents, found, total := []string{}, []string{}, 0
	for _, a := range answer.Slaves {
		if a.Active {
			agents = append(agents, a.ID)
		}
		for _, r := range a.Reserved[keeperRole] {
			if r.Name == "mem" {
				found = append(found, fmt.Sprintf("%s %s %.0f", a.ID, r.Mark(), r.Scalar.Value))
				total += int(r.Scalar.Value)
			}
		}
	}
	sort.Strings(found)
	note := edn.Map{"mem": total, "limit": KeeperLimit}
	if last {
		note["last"], note["agents"], note["found"], note["mark-mb"], note["home-mb"] = true, agents, found, int(markMem), int(taskMem)
	}
	k.Recorder.Event("keeper", "reserved", note)
	return true
}
