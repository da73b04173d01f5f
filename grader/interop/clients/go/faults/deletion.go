package faults

// A scene about the deletion of a range.

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// canceledDeletion cancels a DeleteRange in its middle, and commits a key that the store has not
// reached yet. The client does not tell the store, so the deletion goes on.
func canceledDeletion(s *stage) error {
	// With keys this long, the store needs many portions.
	const count, padding = 1500, 4000
	name := func(n int) string { return fmt.Sprintf("d%04d", n) + strings.Repeat("-", padding) }
	old := values{}
	for n := range count {
		old[name(n)] = "old"
	}
	if _, err := s.put(old); err != nil {
		return err
	}
	first, ahead, last := name(0), name(count-2), name(count-1)
	if err := s.expect("before the deletion", values{ahead: "old", last: "old"}); err != nil {
		return err
	}

	region, err := s.regionOf(ahead)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	deletion := inBackground(func() error {
		_, err := s.client.DeleteRange(ctx, s.key("d"), s.key("e"), 1)
		return err
	})
	err = s.awaitDeleted(first, region)
	cancel()
	if answer := <-deletion; err != nil {
		return fmt.Errorf("%w; the deletion's answer: %v", err, answer)
	}
	if _, err := s.put(values{last: "later"}); err != nil {
		return err
	}
	if exists, err := s.exists(ahead); err != nil {
		return err
	} else if !exists {
		return fmt.Errorf("%w: the deletion had ended before the commit", errTooSlow)
	}
	if err := s.awaitDeleted(ahead, region); err != nil {
		return err
	}
	return s.expect("after the deletion", values{last: "later"})
}

// regionOf names the region of a key, with its version and its leader.
func (s *stage) regionOf(name string) (string, error) {
	found, err := s.client.GetPDClient().GetRegion(s.ctx, s.key(name))
	if err != nil || found == nil {
		return "", err
	}
	return fmt.Sprintf("region %d, version %d, on store %d", found.Meta.GetId(),
		found.Meta.GetRegionEpoch().GetVersion(), found.Leader.GetStoreId()), nil
}

func (s *stage) exists(name string) (bool, error) {
	snapshot, err := s.snapshot()
	if err != nil {
		return false, err
	}
	found, err := s.get(snapshot, []string{name})
	return len(found) > 0, err
}

// awaitDeleted waits until a key has no value. Nobody repeats a canceled call, so the scene must
// start again if the region splits or gets another leader.
func (s *stage) awaitDeleted(name, region string) error {
	for began := time.Now(); time.Since(began) < patience; {
		if exists, err := s.exists(name); err != nil || !exists {
			return err
		}
		if now, err := s.regionOf(name); err == nil && now != region {
			return fmt.Errorf("%w: %s has become %s", errTooSlow, region, now)
		}
		if err := s.sleep(time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("the key %.5s is not deleted after %v", name, patience)
}
