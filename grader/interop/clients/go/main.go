// Command clients works on a cluster with the official Go client and checks every value that the
// cluster acknowledged.
//
// Usage: clients [-faults | -full-disk | -refused-reads] [-seconds N] PD_ADDRESS[,...]
//
// It has two writers, one for raw keys and one for transactions. Each writer is the only one for
// its keys, so it always knows what a read must return. A third task moves the GC safe point.
//
// With -faults, it runs the scenes of package faults instead. There the cluster stays healthy, and
// the clients lose answers and are killed. With -full-disk or -refused-reads, it runs one scene in
// which a store refuses calls.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/errgroup"

	"tinykv/clients/faults"
)

// pause is the time between two rounds of a writer.
const pause = 10 * time.Millisecond

// safePointAge is the age of the GC safe point. GC rolls back older transactions, including those
// of other clients that are waiting for a new leader.
const safePointAge = 40 * time.Second

func main() {
	withFaults := flag.Bool("faults", false, "lose answers and kill clients; GC must be off")
	fullDisk := flag.Bool("full-disk", false, "commit while the caller fills the store's disk")
	refusedReads := flag.Bool("refused-reads", false, "send invalid raw reads")
	seconds := flag.Int("seconds", 0, "how long to write (default 110, or 20 with -faults)")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "Usage: clients [-faults | -full-disk | -refused-reads] [-seconds N] PD_ADDRESS[,...]")
		os.Exit(2)
	}
	// The client's own timers need more than 100 seconds.
	mode, level, usualSeconds := run, "warn", 110
	switch {
	case *withFaults:
		// The client logs every injected fault, which would bury the result.
		mode, level, usualSeconds = faults.Run, "fatal", 20
	case *fullDisk:
		mode, level = faults.FullDisk, "fatal"
	case *refusedReads:
		mode, level = faults.RefusedReads, "fatal"
	}
	// The client logs to standard output, which is for the result.
	logger, properties, err := log.InitLoggerWithWriteSyncer(
		&log.Config{Level: level}, zapcore.Lock(os.Stderr), zapcore.Lock(os.Stderr))
	if err == nil {
		log.ReplaceGlobals(logger, properties)
		err = mode(strings.Split(flag.Arg(0), ","), time.Duration(cmp.Or(*seconds, usualSeconds))*time.Second)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "FAILED: %v\n", err)
		os.Exit(1)
	}
}

func run(pd []string, duration time.Duration) error {
	began := time.Now()
	group, ctx := errgroup.WithContext(context.Background())
	working := func() bool { return ctx.Err() == nil && time.Since(began) < duration }

	raw, err := newRawWriter(ctx, pd, "go/raw/")
	if err != nil {
		return fmt.Errorf("raw client: %w", err)
	}
	defer raw.client.Close()
	client, err := txnkv.NewClient(pd)
	if err != nil {
		return fmt.Errorf("transactional client: %w", err)
	}
	defer client.Close()
	bank := newBank(client, "go/txn/")

	var collections int
	group.Go(func() error { return raw.run(ctx, working) })
	group.Go(func() error { return bank.run(ctx, working) })
	group.Go(func() (err error) {
		collections, err = collect(ctx, client, working)
		return err
	})
	if err := group.Wait(); err != nil {
		return fmt.Errorf("after %.1f s: %w", time.Since(began).Seconds(), err)
	}
	fmt.Printf("ok: client-go, %.0f s, %d raw writes, %d transactions, %d scans, %d safe points, longest call %.1f s\n",
		time.Since(began).Seconds(), raw.writes, bank.commits, raw.scans+bank.scans, collections,
		max(raw.longest, bank.longest).Seconds())
	return nil
}

// collect tries to move the GC safe point every ten seconds, and returns how often it moved. The
// hold of another program may stop it, for as long as that program is slow to renew the hold.
func collect(ctx context.Context, client *txnkv.Client, working func() bool) (int, error) {
	moved, last := 0, uint64(0)
	for next := time.Now(); working(); time.Sleep(100 * time.Millisecond) {
		if time.Now().Before(next) {
			continue
		}
		next = time.Now().Add(10 * time.Second)
		now, err := client.GetTimestamp(ctx)
		if err != nil {
			return moved, fmt.Errorf("timestamp: %w", err)
		}
		wanted := oracle.GoTimeToTS(oracle.GetTimeFromTS(now).Add(-safePointAge))
		// A hold of our own returns the lowest of all holds, which the safe point must reach.
		held, err := client.GetPDClient().UpdateServiceGCSafePoint(ctx, "tinykv-go", 60, wanted)
		if err != nil {
			return moved, fmt.Errorf("hold at %d: %w", wanted, err)
		}
		found, err := client.GC(ctx, wanted)
		if err != nil {
			return moved, fmt.Errorf("GC(%d): %w", wanted, err)
		}
		if found < max(last, held) || found > wanted {
			return moved, fmt.Errorf("GC(%d) moved the safe point from %d to %d, with the lowest hold at %d",
				wanted, last, found, held)
		}
		if found > last {
			moved, last = moved+1, found
		}
	}
	if moved == 0 && ctx.Err() == nil {
		return 0, errors.New("GC never moved the safe point")
	}
	return moved, nil
}
