// Checks register histories with Porcupine, a linearizability checker that is independent of Hansa's own
// (tests/lib/linearizability.py, sim/checkers).
//
// Standard input has one register per line: {"name": "...", "operations": [[kind, value, call, end], ...]}.
//   - kind is "put", "create" (a put that requires an absent value), "get" or "delete".
//   - value is a string, or null for an absent value.
//   - call and end are in nanoseconds. A null end means that there was no response, so the write may have taken
//     effect at any time after its call, or never.
//
// Standard output is {"checked": N, "operations": N, "illegal": [names], "undecided": [names]}.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"sort"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	maxLine = 256 << 20       // maximum bytes per input line
	limit   = 2 * time.Minute // timeout per register
	workers = 2
)

type register struct {
	Name       string              `json:"name"`
	Operations [][]json.RawMessage `json:"operations"`
}

// The value of a register. The zero value means absent.
type value struct {
	text    string
	present bool
}

type request struct {
	write  bool
	create bool  // requires an absent value
	value  value // the value to write
}

var model = porcupine.Model{
	Init: func() any { return value{} },
	Step: func(state, input, output any) (bool, any) {
		req := input.(request)
		if req.write {
			return !req.create || !state.(value).present, req.value
		}
		return state.(value) == output.(value), state
	},
}

func operation(fields []json.RawMessage, client int) (porcupine.Operation, error) {
	var kind string
	var text *string
	var call int64
	var end *int64
	if len(fields) != 4 {
		return porcupine.Operation{}, fmt.Errorf("an operation must have 4 fields, not %d", len(fields))
	}
	for i, target := range []any{&kind, &text, &call, &end} {
		if err := json.Unmarshal(fields[i], target); err != nil {
			return porcupine.Operation{}, err
		}
	}
	val := value{}
	if text != nil {
		val = value{*text, true}
	}
	op := porcupine.Operation{ClientId: client, Call: call, Return: math.MaxInt64}
	if end != nil {
		op.Return = *end
	}
	switch kind {
	case "put", "create", "delete":
		op.Input = request{write: true, create: kind == "create", value: val}
	case "get":
		op.Input, op.Output = request{}, val
	default:
		return op, fmt.Errorf("the kind must be put, create, get or delete, not %q", kind)
	}
	return op, nil
}

// Drops writes with an unknown outcome that no operation observed. This shrinks the search and keeps the verdict.
func dropUnobserved(operations []porcupine.Operation) []porcupine.Operation {
	seen := map[value]bool{}
	for _, one := range operations {
		req := one.Input.(request)
		if !req.write {
			seen[one.Output.(value)] = true
		}
		if req.create {
			seen[value{}] = true
		}
	}
	kept := operations[:0]
	for _, one := range operations {
		req := one.Input.(request)
		if req.write && one.Return == math.MaxInt64 && !seen[req.value] {
			continue
		}
		kept = append(kept, one)
	}
	return kept
}

func check(line []byte) (string, int, porcupine.CheckResult, error) {
	var one register
	if err := json.Unmarshal(line, &one); err != nil {
		return "", 0, porcupine.Unknown, err
	}
	operations := make([]porcupine.Operation, 0, len(one.Operations))
	for i, fields := range one.Operations {
		parsed, err := operation(fields, i)
		if err != nil {
			return one.Name, 0, porcupine.Unknown, err
		}
		operations = append(operations, parsed)
	}
	return one.Name, len(operations), porcupine.CheckOperationsTimeout(model, dropUnobserved(operations), limit), nil
}

func main() {
	type verdicts struct {
		Checked    int      `json:"checked"`
		Operations int      `json:"operations"`
		Illegal    []string `json:"illegal"`
		Undecided  []string `json:"undecided"`
	}
	all := verdicts{Illegal: []string{}, Undecided: []string{}}
	lines := make(chan []byte)
	var lock sync.Mutex
	var running sync.WaitGroup
	for range workers {
		running.Add(1)
		go func() {
			defer running.Done()
			for line := range lines {
				name, count, result, err := check(line)
				lock.Lock()
				if err != nil {
					fmt.Fprintf(os.Stderr, "porcupine-check: %s: %v\n", name, err)
					os.Exit(2)
				}
				all.Checked++
				all.Operations += count
				switch result {
				case porcupine.Illegal:
					all.Illegal = append(all.Illegal, name)
				case porcupine.Unknown:
					all.Undecided = append(all.Undecided, name)
				}
				lock.Unlock()
			}
		}()
	}
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(make([]byte, 1<<20), maxLine)
	for input.Scan() {
		lines <- append([]byte(nil), input.Bytes()...)
	}
	close(lines)
	running.Wait()
	if err := input.Err(); err != nil {
		fmt.Fprintln(os.Stderr, "porcupine-check:", err)
		os.Exit(2)
	}
	sort.Strings(all.Illegal)
	sort.Strings(all.Undecided)
	if err := json.NewEncoder(os.Stdout).Encode(all); err != nil {
		os.Exit(2)
	}
}
