package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	maxLoadingTime = 10 * time.Minute
	// readInterval is the pause between two reads in `load-read`.
	readInterval = 5 * time.Millisecond
)

func (r *run) isLoading() bool {
	return slices.Contains([]string{"load", "load-rising", "load-txn", "load-read", "overwrite"}, r.load)
}

// batches returns the keys of each batch. They look random, but are the same in every run.
func (r *run) batches() [][][]byte {
	keys := make([][]byte, r.megabytes*1_000_000/len(value))
	for n := range keys {
		keys[n] = fmt.Appendf(nil, "l%016x", uint64(n+1)*0x9e3779b97f4a7c15)
	}
	switch r.load {
	case "load-rising":
		slices.SortFunc(keys, bytes.Compare)
	case "overwrite":
		rand.Shuffle(len(keys), func(a, b int) { keys[a], keys[b] = keys[b], keys[a] })
		keys = keys[:len(keys)/4]
	}
	return slices.Collect(slices.Chunk(keys, batchKeys))
}

// measureLoading writes all batches, and prints the result.
func (r *run) measureLoading(ctx context.Context) error {
	write := r.system.putAll
	if r.load == "load-txn" {
		write = r.system.commitAll
	}
	batches := r.batches()
	times := make([]time.Duration, len(batches))
	var newest atomic.Pointer[[]byte]
	var longestRead time.Duration
	var reader errgroup.Group
	loaded := make(chan struct{})
	if r.load == "load-read" {
		reader.Go(func() (err error) {
			longestRead, err = r.readUntil(ctx, loaded, &newest)
			return err
		})
	}

	start := time.Now()
	writers, writing := errgroup.WithContext(ctx)
	writers.SetLimit(r.clients)
	for n, batch := range batches {
		writers.Go(func() error {
			began := time.Now()
			if err := write(writing, batch, value); err != nil {
				return err
			}
			times[n] = time.Since(began)
			newest.Store(&batch[0])
			return nil
		})
	}
	err := writers.Wait()
	took := time.Since(start)
	close(loaded)
	if err != nil {
		return err
	}
	if err := reader.Wait(); err != nil {
		return err
	}
	slices.Sort(times)
	return json.NewEncoder(os.Stdout).Encode(result{
		PerSecond:   float64(len(batches)) / took.Seconds(),
		P50:         percentile(times, 50),
		P99:         percentile(times, 99),
		LongestRead: longestRead.Seconds() * 1000,
	})
}

// readUntil reads the newest key again and again, and returns the longest wait.
func (r *run) readUntil(ctx context.Context, end <-chan struct{}, newest *atomic.Pointer[[]byte]) (time.Duration, error) {
	var longest time.Duration
	for {
		select {
		case <-end:
			return longest, nil
		case <-time.After(readInterval):
		}
		if key := newest.Load(); key != nil {
			began := time.Now()
			if err := r.get(ctx, string(*key)); err != nil {
				return longest, err
			}
			longest = max(longest, time.Since(began))
		}
	}
}
