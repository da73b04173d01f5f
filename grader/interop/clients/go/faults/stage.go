package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/txnkv/transaction"
	"github.com/tikv/client-go/v2/txnkv/txnsnapshot"
)

// stage is the range of keys of one attempt at a scene. Scenes name keys without the prefix. A
// region begins at "m", so "a" and "b" share a region and "z" is in another one.
type stage struct {
	*run
	// Canceled when the attempt is over.
	ctx    context.Context
	prefix string
}

// values maps the names of keys to their values.
type values map[string]string

func (s *stage) key(name string) []byte {
	return []byte(s.prefix + name)
}

func (s *stage) keys(names ...string) (keys [][]byte) {
	for _, name := range names {
		keys = append(keys, s.key(name))
	}
	return keys
}

func (s *stage) name(key []byte) string {
	return string(bytes.TrimPrefix(key, []byte(s.prefix)))
}

func (s *stage) now() (uint64, error) {
	return s.client.GetTimestamp(s.ctx)
}

// sleep returns early, with an error, when the attempt is over.
func (s *stage) sleep(duration time.Duration) error {
	select {
	case <-time.After(duration):
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// waitPast returns a timestamp that is later than the given one.
func (s *stage) waitPast(ts uint64) (uint64, error) {
	for {
		now, err := s.now()
		if err != nil || now > ts {
			return now, err
		}
		left := oracle.GetTimeFromTS(ts).Sub(oracle.GetTimeFromTS(now))
		if err := s.sleep(left + 50*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

// split makes a region begin at each of these keys.
func (s *stage) split(names ...string) error {
	if _, err := s.client.SplitRegions(s.ctx, s.keys(names...), false, nil); err != nil {
		return fmt.Errorf("split: %w", err)
	}
	return s.awaitRegions(names...)
}

// awaitRegions waits until PD knows a region that begins at each of these keys.
func (s *stage) awaitRegions(names ...string) error {
	began := time.Now()
	for _, key := range s.keys(names...) {
		for {
			region, err := s.client.GetPDClient().GetRegion(s.ctx, key)
			if err == nil && region != nil && bytes.Equal(region.Meta.StartKey, key) {
				break
			}
			if time.Since(began) > patience {
				return fmt.Errorf("no region begins at %s, %v after the split (PD's error: %v)",
					key, patience, err)
			}
			if err := s.sleep(200 * time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

// kind is a way to lock and to commit.
type kind struct {
	name                                       string
	pessimistic, fair, shared, async, onePhase bool
}

var (
	optimistic  = kind{name: "optimistic"}
	pessimistic = kind{name: "pessimistic", pessimistic: true}
	asyncCommit = kind{name: "async commit", async: true}
	onePhase    = kind{name: "one phase", onePhase: true}

	lockedOnePhase = kind{name: "pessimistic one phase", pessimistic: true, onePhase: true}
)

func (s *stage) begin(kind kind) (*transaction.KVTxn, error) {
	txn, err := s.client.Begin()
	if err != nil {
		return nil, fmt.Errorf("begin: %w", err)
	}
	txn.SetPessimistic(kind.pessimistic)
	txn.SetEnableAsyncCommit(kind.async)
	txn.SetEnable1PC(kind.onePhase)
	return txn, nil
}

// locking returns the options for a pessimistic lock at a new timestamp.
func (s *stage) locking(waitMs int64) (*kv.LockCtx, error) {
	now, err := s.now()
	return kv.NewLockCtx(now, waitMs, time.Now()), err
}

// lock takes pessimistic locks, and waits for them without a limit.
func (s *stage) lock(txn *transaction.KVTxn, names ...string) error {
	return txn.LockKeysWithWaitTime(s.ctx, kv.LockAlwaysWait, s.keys(names...)...)
}

// commit writes the values and returns the commit timestamp that the client believes in. The
// primary of an optimistic transaction is its smallest key.
func (s *stage) commit(txn *transaction.KVTxn, changes values) (uint64, error) {
	for name, value := range changes {
		if err := txn.Set(s.key(name), []byte(value)); err != nil {
			return 0, err
		}
	}
	var report string
	txn.SetCommitCallback(func(info string, _ error) { report = info })
	if err := txn.Commit(s.ctx); err != nil {
		return 0, fmt.Errorf("commit: %w", err)
	}
	var info transaction.TxnInfo
	err := json.Unmarshal([]byte(report), &info)
	return info.CommitTS, err
}

// put writes the values in a transaction of their own, and returns its commit timestamp.
func (s *stage) put(changes values) (uint64, error) {
	txn, err := s.begin(optimistic)
	if err != nil {
		return 0, err
	}
	return s.commit(txn, changes)
}

// open writes the first values of a scene and begins a transaction. The client commits secondaries
// in the background, so the keys are written one at a time: then the scene meets no other locks.
func (s *stage) open(kind kind, first values) (*transaction.KVTxn, error) {
	for name, value := range first {
		if _, err := s.put(values{name: value}); err != nil {
			return nil, fmt.Errorf("first value of %s: %w", name, err)
		}
	}
	return s.begin(kind)
}

func (s *stage) snapshot() (*txnsnapshot.KVSnapshot, error) {
	now, err := s.now()
	if err != nil {
		return nil, err
	}
	return s.client.GetSnapshot(now), nil
}
