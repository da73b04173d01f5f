package faults

// Scenes in which something goes wrong in the middle of a commit.

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// lostAnswer loses the answer to the prewrite of one key. All keys are locked, so the transaction
// is committed, and a reader finds that out. Then the client sends the prewrite again, after its
// max_commit_ts. If the store now asks for two phases, the client picks a second commit timestamp.
func lostAnswer(kind kind, from, to, lost string) func(*stage) error {
	return func(s *stage) error {
		before, after := values{from: "100", to: "0"}, values{from: "50", to: "50"}
		txn, err := s.open(kind, before)
		if err != nil {
			return err
		}
		written := map[string]*event{from: newEvent(), to: newEvent()}
		dropped, read := newEvent(), newEvent()
		var maxCommitTS atomic.Uint64
		var fellBack atomic.Bool
		intercept(txn, func(c call) answer {
			result := c.send()
			if c.Type != tikvrpc.CmdPrewrite || !result.succeeded() {
				return result
			}
			maxCommitTS.Store(c.Prewrite().MaxCommitTs)
			if result.fellBack() {
				fellBack.Store(true)
			}
			for name, event := range written {
				if c.locks(s.key(name)) {
					event.fire()
				}
			}
			if c.locks(s.key(lost)) && dropped.fire() {
				s.await(read)
				s.lost.Add(1)
				return answer{err: errLost}
			}
			return result
		})
		var commitTS uint64
		commit := inBackground(func() (err error) {
			commitTS, err = s.commit(txn, after)
			return err
		})
		for _, event := range written {
			if err := reach(event, commit); err != nil {
				return err
			}
		}
		if fellBack.Load() {
			return s.excuseFallBack(maxCommitTS.Load())
		}

		// This read also moves the region's newest read timestamp beyond max_commit_ts.
		readTS, err := s.waitPast(maxCommitTS.Load())
		if err != nil {
			return err
		}
		err = s.expectAt(readTS, "while the answer is missing", values{lost: after[lost]})
		if err != nil {
			return err
		}
		read.fire()
		if err := <-commit; err == nil {
			err = errors.Join(
				s.expectAt(commitTS-1, "just before the client's commit timestamp", before),
				s.expectAt(commitTS, "at the client's commit timestamp", after))
			if err != nil {
				return err
			}
		} else if !tikverr.IsErrorUndetermined(err) {
			return fmt.Errorf("a reader saw the new value, but the client reports: %w", err)
		}
		return s.expectAt(readTS, "at the reader's timestamp", after)
	}
}

// nextLock loses the answer to a one-phase commit, and lets the next transaction lock one of its
// keys. Then the client sends the prewrite again. After a split, it sends two ordinary ones.
func nextLock(kind kind, splits bool) func(*stage) error {
	return func(s *stage) error {
		txn, err := s.open(kind, values{"a": "100", "c": "0"})
		if err != nil {
			return err
		}
		if kind.pessimistic {
			if err := s.lock(txn, "a", "c"); err != nil {
				return fmt.Errorf("lock: %w", err)
			}
		}
		committed, locked := newEvent(), newEvent()
		intercept(txn, func(c call) answer {
			result := c.send()
			if c.Type != tikvrpc.CmdPrewrite || !result.succeeded() || result.fellBack() {
				return result
			}
			if !committed.fire() {
				return result
			}
			s.await(locked)
			s.lost.Add(1)
			return answer{err: errLost}
		})
		after := values{"a": "50", "c": "50"}
		commit := inBackground(func() error {
			_, err := s.commit(txn, after)
			return err
		})
		select {
		case <-committed.done:
		case err := <-commit:
			if err != nil {
				return err
			}
			return fmt.Errorf("%w: the client has committed in two phases", errTooSlow)
		}

		if splits {
			if err := s.split("b"); err != nil {
				return err
			}
		}
		next, err := s.begin(pessimistic)
		if err != nil {
			return err
		}
		if err := s.lock(next, "c"); err != nil {
			return fmt.Errorf("the next lock: %w", err)
		}
		locked.fire()
		if err := errors.Join(<-commit, next.Rollback()); err != nil {
			return fmt.Errorf("the transaction is committed, but the client reports: %w", err)
		}
		return s.expect("after the commit", after)
	}
}

// excuseFallBack judges a prewrite that asked for two phases. That is right if it came too late.
func (s *stage) excuseFallBack(maxCommitTS uint64) error {
	now, err := s.now()
	if err != nil {
		return err
	}
	if now < maxCommitTS {
		return errors.New("a prewrite fell back to two phases before its max_commit_ts")
	}
	return fmt.Errorf("%w: a prewrite came after its max_commit_ts", errTooSlow)
}

// refusedKey writes a key that is too long, and an ordinary key in another region. The ordinary key
// is sent first, so it may hold a lock when the other region refuses its part.
func refusedKey(kind kind, refused, ordinary string) func(*stage) error {
	return func(s *stage) error {
		long := refused + strings.Repeat("x", 9000)
		txn, err := s.open(kind, values{ordinary: "old"})
		if err != nil {
			return err
		}
		answered := newEvent()
		intercept(txn, func(c call) answer {
			// A client with an outdated map of the regions sends both keys in one request.
			if c.locks(s.key(long)) && !c.locks(s.key(ordinary)) {
				s.await(answered)
			}
			result := c.send()
			if c.locks(s.key(ordinary)) && result.served() {
				answered.fire()
			}
			return result
		})
		if kind.pessimistic {
			err = s.lock(txn, ordinary, long)
		} else {
			_, err = s.commit(txn, values{ordinary: "new", long: "new"})
		}
		if err == nil {
			return fmt.Errorf("a key of %d bytes was accepted", len(s.key(long)))
		}
		if !isAbort(err) {
			return fmt.Errorf("expected a refusal of the long key: %w", err)
		}
		if err := s.outliveLocks(); err != nil {
			return err
		}
		return s.expect("after the refusal", values{ordinary: "old"})
	}
}

// earlyReader lets a reader meet a secondary before the primary is written. The transaction is ten
// seconds old, but its locks are new, so the reader must leave it alone.
func earlyReader(s *stage) error {
	txn, err := s.open(optimistic, values{"a": "100", "z": "0"})
	if err != nil {
		return err
	}
	if err := s.sleep(10 * time.Second); err != nil {
		return err
	}
	secondaryWritten, statusChecked := newEvent(), newEvent()
	var expiresAt, checkedAt atomic.Uint64
	intercept(txn, func(c call) answer {
		if c.locks(s.key("a")) && !c.locks(s.key("z")) {
			s.await(statusChecked)
		}
		result := c.send()
		if c.locks(s.key("z")) && result.succeeded() {
			expiresAt.Store(expiry(txn.StartTS(), c.Prewrite().LockTtl))
			secondaryWritten.fire()
		}
		return result
	})
	after := values{"a": "50", "z": "50"}
	commit := inBackground(func() error {
		_, err := s.commit(txn, after)
		return err
	})
	if err := reach(secondaryWritten, commit); err != nil {
		return err
	}

	snapshot, err := s.snapshot()
	if err != nil {
		return err
	}
	intercept(snapshot, func(c call) answer {
		result := c.send()
		if c.Type == tikvrpc.CmdCheckTxnStatus {
			now, err := s.now()
			if err != nil {
				now = expiresAt.Load()
			}
			checkedAt.Store(now)
			if result.served() {
				statusChecked.fire()
			}
		}
		return result
	})
	found, err := s.get(snapshot, []string{"z"})
	statusChecked.fire()
	if err != nil {
		return fmt.Errorf("read: %w", err)
	}
	if found["z"] != "0" {
		return fmt.Errorf("a reader before the commit found %q, expected \"0\"", found["z"])
	}
	switch err := <-commit; {
	case err == nil:
		return s.expect("after the commit", after)
	// The client counts a lock as expired one millisecond before a store does.
	case isContention(err) && expiry(checkedAt.Load(), 0) >= expiresAt.Load():
		return fmt.Errorf("%w: the locks expired before the reader was done", errTooSlow)
	default:
		return fmt.Errorf("the reader came before the locks expired, but the writer failed: %w", err)
	}
}
