// Package faults checks a healthy cluster against clients that lose answers and are killed.
//
// It uses the unmodified Go client. An interceptor of that client loses requests and answers, and
// child processes are killed while they hold locks. The work is divided into scenes, which all run
// at the same time, each on keys of its own. One scene makes random transfers. Each of the others
// leads the client through one exact order of steps. After each scene, a writer must get past
// every lock whose time to live is over.
//
// No verdict depends on speed, because a call can stall for seconds on a busy machine. Channels
// order the steps. A stall can still make a lock expire before a scene has reached its point. The
// scene sees that from the cluster's timestamps and starts again on new keys. If that happens each
// time, the summary calls the scene undecided. A wrong answer is never tried again.
//
// Garbage collection must not run meanwhile: it would roll back the open transactions.
package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tikv/client-go/v2/config"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/txnkv"
)

// patience is the time after which a step that should take a moment counts as stuck.
const patience = 90 * time.Second

// attempts is how often a scene starts before it is undecided.
const attempts = 3

// errTooSlow ends a scene that did not reach its point because the machine stalled.
var errTooSlow = errors.New("the machine was too slow")

// scene is one check. Its name is the rule that it checks.
type scene struct {
	name string
	play func(*stage) error
}

var scenes = []scene{
	{"random transfers keep the sum", randomTransfers},
	{"an async commit survives its primary's lost answer", lostAnswer(asyncCommit, "a", "z", "a")},
	{"an async commit survives a secondary's lost answer", lostAnswer(asyncCommit, "a", "z", "z")},
	{"a one-phase commit survives its lost answer", lostAnswer(onePhase, "a", "b", "a")},
	{"a one-phase commit survives the next lock on its key", nextLock(onePhase, false)},
	{"a one-phase commit survives a split and the next lock", nextLock(onePhase, true)},
	{"a pessimistic one-phase commit survives the next lock", nextLock(lockedOnePhase, false)},
	{"a shared lock keeps the value", sharedLock},
	{"a dead client's pessimistic locks expire", deadClient(afterLocking)},
	{"a dead client's prewrites are rolled back", deadClient(afterPrewrites)},
	{"a dead client's committed primary commits the rest", deadClient(afterPrimaryCommit)},
	{"a dead client's complete async commit is finished", deadClient(afterAsyncPrewrites)},
	{"a dead client's partial async commit is rolled back", deadClient(afterAsyncSecondary)},
	{"a refused primary leaves the other keys usable", refusedKey(optimistic, "a", "z")},
	{"a refused secondary leaves the other keys usable", refusedKey(optimistic, "z", "a")},
	{"a refused pessimistic lock leaves the other keys usable", refusedKey(pessimistic, "z", "a")},
	{"a reader does not roll back a live transaction", earlyReader},
	{"a deadlock across regions is reported", deadlock},
	{"a fair lock is taken despite a newer commit", fairLock},
	{"an RC read ignores locks", readCommitted},
	{"an RCCheckTS read refuses to miss a newer commit", readCheckingTimestamp},
	{"reads return commit timestamps", commitTimestamps},
	{"a canceled deletion spares a later commit", canceledDeletion},
	{"PD splits regions", splitThroughPD},
	{"a pipelined transaction is refused by name", pipelined},
}

// run is the state that all scenes share.
type run struct {
	pd     []string
	client *txnkv.Client
	// How long the random transfers go on.
	duration time.Duration
	// The figures of the summary.
	commits, lost, killed, sums atomic.Int64
}

// Run plays all scenes and prints a summary. The error has one line for each scene that failed.
func Run(pd []string, duration time.Duration) error {
	began := time.Now()
	// The usual three seconds are too short for a machine that stalls.
	config.UpdateGlobal(func(c *config.Config) { c.PDClient.PDServerTimeout = 30 })
	// The client is never closed: that would wait for the calls of a scene that is stuck.
	client, err := txnkv.NewClient(pd)
	if err != nil {
		return fmt.Errorf("transactional client: %w", err)
	}
	r := &run{pd: pd, client: client, duration: duration}
	if role := os.Getenv(roleVariable); role != "" {
		return r.beVictim(role, os.Getenv(prefixVariable))
	}
	// A timestamp is unique, so several programs can share a cluster.
	id, err := client.GetTimestamp(context.Background())
	if err != nil {
		return fmt.Errorf("timestamp: %w", err)
	}
	prefix := fmt.Sprintf("go/faults/%d/", id)
	// Splits of one region refuse each other, which takes minutes on a busy machine. So one call
	// makes the regions of all first attempts. If it fails, each scene tries again and reports it.
	var borders []string
	for n := range scenes {
		borders = append(borders, attemptPrefix(n, 0)+"m")
	}
	_ = (&stage{run: r, ctx: context.Background(), prefix: prefix}).split(borders...)

	results := make([]error, len(scenes))
	var group sync.WaitGroup
	for n := range scenes {
		group.Go(func() { results[n] = r.decide(n, prefix) })
	}
	group.Wait()

	var failures []string
	passed, undecided := 0, ""
	for n, err := range results {
		switch {
		case err == nil:
			passed++
		case errors.Is(err, errTooSlow):
			undecided += fmt.Sprintf("; undecided: %s (%s)", scenes[n].name, oneLine(err))
		default:
			failures = append(failures, fmt.Sprintf("- %s: %s", scenes[n].name, oneLine(err)))
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("%d of %d scenes:\n%s",
			len(failures), len(scenes), strings.Join(failures, "\n"))
	}
	fmt.Printf("ok: client-go with faults, %.0f s, %d of %d scenes, %d transfers, "+
		"%d lost messages, %d killed clients, %d sums%s\n",
		time.Since(began).Seconds(), passed, len(scenes),
		r.commits.Load(), r.lost.Load(), r.killed.Load(), r.sums.Load(), undecided)
	return nil
}

// decide plays a scene until it has a verdict. A client that runs out of retries in every attempt
// is a failure, because a store that never serves a call looks the same.
func (r *run) decide(scene int, prefix string) (err error) {
	for attempt := range attempts {
		err = r.attempt(scenes[scene], prefix+attemptPrefix(scene, attempt))
		if !errors.Is(err, errTooSlow) && !isOverload(err) && !tikverr.IsErrorUndetermined(err) {
			break
		}
	}
	return err
}

func attemptPrefix(scene, attempt int) string {
	return fmt.Sprintf("%02d.%d/", scene, attempt)
}

// attempt plays a scene once, on the keys with this prefix.
func (r *run) attempt(scene scene, prefix string) error {
	limit := r.duration + 4*patience
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s := &stage{run: r, ctx: ctx, prefix: prefix}
	// Some calls of the client ignore their context, so the limit is enforced from outside.
	done := inBackground(func() error {
		if err := s.split("m"); err != nil {
			return err
		}
		if err := scene.play(s); err != nil {
			return err
		}
		return s.outliveLocks()
	})
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("still running after %v", limit)
	}
}

// inBackground starts a function, and returns the channel for its result.
func inBackground(f func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return done
}

// oneLine shortens an error, which may quote a key of several kilobytes.
func oneLine(err error) string {
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	if len(text) > 700 {
		return text[:500] + " ... " + text[len(text)-200:]
	}
	return text
}
