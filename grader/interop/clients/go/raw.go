package main

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc64"
	"maps"
	"slices"
	"time"

	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
)

// rawWriter writes raw keys and remembers their values.
type rawWriter struct {
	client *rawkv.Client
	prefix string
	// The acknowledged values.
	values        map[string]string
	writes, scans int
	longest       time.Duration
}

func newRawWriter(ctx context.Context, pd []string, prefix string) (*rawWriter, error) {
	client, err := rawkv.NewClient(ctx, pd, config.DefaultConfig().Security)
	if err != nil {
		return nil, err
	}
	return &rawWriter{client: client, prefix: prefix, values: map[string]string{}}, nil
}

// run begins with an empty range, writes while working returns true, and checks all keys at the end.
func (w *rawWriter) run(ctx context.Context, working func() bool) error {
	start, end := []byte(w.prefix), []byte(w.prefix+"~")
	if err := w.client.DeleteRange(ctx, start, end); err != nil {
		return fmt.Errorf("raw delete range: %w", err)
	}
	for round := 0; working(); round++ {
		began := time.Now()
		if err := w.round(ctx, round); err != nil {
			return err
		}
		w.longest = max(w.longest, time.Since(began))
		if round%100 == 99 {
			if err := w.scan(ctx); err != nil {
				return err
			}
		}
		time.Sleep(pause)
	}
	return w.scan(ctx)
}

// key spreads the numbers over ten groups, which are in different regions.
func (w *rawWriter) key(n int) string {
	return fmt.Sprintf("%s%d/%03d", w.prefix, n%10, n%500)
}

func (w *rawWriter) round(ctx context.Context, round int) error {
	key, value := w.key(round), fmt.Sprintf("value %d", round)
	switch round % 8 {
	case 0: // Several keys, which are in all regions.
		var keys, values [][]byte
		for n := round; n < round+10; n++ {
			keys, values = append(keys, []byte(w.key(n))), append(values, []byte(value))
		}
		if err := w.client.BatchPut(ctx, keys, values); err != nil {
			return fmt.Errorf("raw batch put at %s: %w", key, err)
		}
		for _, key := range keys {
			w.values[string(key)] = value
		}
		return w.batchGet(ctx, keys)
	case 4:
		if err := w.client.Delete(ctx, []byte(key)); err != nil {
			return fmt.Errorf("raw delete %s: %w", key, err)
		}
		delete(w.values, key)
	default:
		if err := w.client.Put(ctx, []byte(key), []byte(value)); err != nil {
			return fmt.Errorf("raw put %s: %w", key, err)
		}
		w.values[key] = value
	}
	w.writes++
	for _, key := range []string{key, w.key(round * 7)} {
		found, err := w.client.Get(ctx, []byte(key))
		if err != nil {
			return fmt.Errorf("raw get %s: %w", key, err)
		}
		if err := w.check("raw get", key, found); err != nil {
			return err
		}
	}
	return nil
}

func (w *rawWriter) batchGet(ctx context.Context, keys [][]byte) error {
	w.writes += len(keys)
	found, err := w.client.BatchGet(ctx, keys)
	if err != nil {
		return fmt.Errorf("raw batch get at %s: %w", keys[0], err)
	}
	for n, key := range keys {
		if err := w.check("raw batch get", string(key), found[n]); err != nil {
			return err
		}
	}
	return nil
}

// check compares a value with the acknowledged one. A missing key has the value nil.
func (w *rawWriter) check(call, key string, found []byte) error {
	expected, exists := w.values[key]
	if exists != (found != nil) || expected != string(found) {
		return fmt.Errorf("%s %s: found %q, but the last acknowledged value is %q", call, key, found, expected)
	}
	return nil
}

// scan compares the whole range with the acknowledged values, forwards and backwards.
func (w *rawWriter) scan(ctx context.Context) error {
	start, end := []byte(w.prefix), []byte(w.prefix+"~")
	expected := slices.Sorted(maps.Keys(w.values))
	keys, values, err := w.client.Scan(ctx, start, end, 1000)
	if err != nil {
		return fmt.Errorf("raw scan: %w", err)
	}
	if err := sameKeys("raw scan", keys, expected); err != nil {
		return err
	}
	for n, key := range keys {
		if err := w.check("raw scan", string(key), values[n]); err != nil {
			return err
		}
	}
	keys, _, err = w.client.ReverseScan(ctx, end, start, 1000)
	if err != nil {
		return fmt.Errorf("raw reverse scan: %w", err)
	}
	slices.Reverse(keys)
	w.scans += 2
	sum, err := w.client.Checksum(ctx, start, end)
	if err != nil {
		return fmt.Errorf("raw checksum: %w", err)
	}
	var crc uint64
	for key, value := range w.values {
		crc ^= crc64.Checksum([]byte(key+value), crc64.MakeTable(crc64.ECMA))
	}
	if sum.Crc64Xor != crc || sum.TotalKvs != uint64(len(expected)) {
		return fmt.Errorf("raw checksum: found %+v, expected %d for %d pairs", sum, crc, len(expected))
	}
	return sameKeys("raw reverse scan", keys, expected)
}

// sameKeys compares the keys of a scan with the expected ones, in their order.
func sameKeys(call string, keys [][]byte, expected []string) error {
	for n := range min(len(keys), len(expected)) {
		if !bytes.Equal(keys[n], []byte(expected[n])) {
			return fmt.Errorf("%s: key %d is %s, expected %s", call, n, keys[n], expected[n])
		}
	}
	if len(keys) != len(expected) {
		return fmt.Errorf("%s: found %d keys, expected %d", call, len(keys), len(expected))
	}
	return nil
}
