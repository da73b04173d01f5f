// Command rivals puts the same load on TinyKV or on etcd, through each system's official Go client
// with its default settings. It prints the rate and the latencies as JSON. The bench `rivals`
// starts the servers and runs it in turns.
//
// Usage: rivals [-clients N] [-mb N] [-seconds N] [-seed N] [-size N] tinykv|etcd LOAD ADDRESS[,...]
//
// The loads:
//
//	fill          writes the keys and opens the accounts; the other loads need it
//	put, get      write or read one of 1,000 keys, with values of -size bytes
//	put-get       writes one of these keys, and then reads it
//	scan          reads 100 of them in order
//	put-get-new   writes a new random key among those of `load`, and then reads it
//	transfer      moves money between two of 1,000 accounts, and starts again after a conflict
//	transfer-1pc  does the same with one-phase commit; etcd has only one kind of commit
//
// These loads write -mb megabytes in batches of 100 keys, and ignore -seconds:
//
//	load          writes random keys
//	load-rising   writes the same keys in their order
//	load-txn      writes each batch in a transaction; in etcd, every batch is one
//	load-read     works like `load`, beside a client that reads the new keys
//	overwrite     writes a quarter of the keys of `load` again
//
// Any error ends the run, and so does a wrong total of the accounts.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	keys      = 1000
	batchKeys = 100
	accounts  = 1000
	balance   = 100
	// warmUp is the time before the measurement, in which the client connects and finds leaders.
	warmUp = 500 * time.Millisecond
)

// A system is a database behind its official client.
type system interface {
	put(ctx context.Context, key string, value []byte) error
	get(ctx context.Context, key string) ([]byte, error)
	putAll(ctx context.Context, keys [][]byte, value []byte) error
	// commitAll works like putAll, in one transaction.
	commitAll(ctx context.Context, keys [][]byte, value []byte) error
	// scan reads the pairs of a range, and returns their number.
	scan(ctx context.Context, start, end string) (int, error)
	// open sets the balance of an account.
	open(ctx context.Context, account string, balance []byte) error
	// transfer makes one attempt to move one unit. It returns false after a conflict.
	transfer(ctx context.Context, from, to string, onePhase bool) (bool, error)
	// balances reads all accounts in one snapshot.
	balances(ctx context.Context) ([][]byte, error)
}

// The range of the accounts' keys.
const bankStart, bankEnd = "bank/", "bank0"

func key(n int) string     { return fmt.Sprintf("key/%06d", n) }
func account(n int) string { return fmt.Sprintf("%s%06d", bankStart, n) }

// newKey returns a random key in the range of the loaded data. It ignores the seed, because a later
// run would otherwise write the same keys again.
func newKey() string { return fmt.Sprintf("l%016x", rand.Uint64()) }

// add returns a balance after a change.
func add(balance []byte, amount int) ([]byte, error) {
	n, err := strconv.Atoi(string(balance))
	return []byte(strconv.Itoa(n + amount)), err
}

// result is the output. Latencies are in milliseconds, and include the retries.
type result struct {
	PerSecond float64 `json:"per_second"`
	P50       float64 `json:"p50"`
	P99       float64 `json:"p99"`
	// The number of conflicts per second.
	Conflicts float64 `json:"conflicts"`
	// The longest wait of the reader in `load-read`.
	LongestRead float64 `json:"longest_read"`
}

type run struct {
	system    system
	load      string
	clients   int
	duration  time.Duration
	megabytes int
	seed      uint64
	conflicts atomic.Int64
}

var value []byte

func main() {
	var r run
	flag.IntVar(&r.clients, "clients", 1, "the number of concurrent clients")
	flag.IntVar(&r.megabytes, "mb", 200, "the size of all loaded values, in MB")
	flag.Uint64Var(&r.seed, "seed", 1, "the seed for the choice of keys")
	seconds := flag.Int("seconds", 2, "how long to measure")
	size := flag.Uint("size", 256, "the length of the values, in bytes; `fill` needs the same")
	flag.Parse()
	value = bytes.Repeat([]byte("v"), int(*size))
	connect := map[string]func([]string) (system, error){"tinykv": newTinyKV, "etcd": newEtcd}[flag.Arg(0)]
	if flag.NArg() != 3 || connect == nil {
		fmt.Fprintln(os.Stderr, "Usage: rivals [-clients N] [-mb N] [-seconds N] [-seed N] [-size N] tinykv|etcd LOAD ADDRESS[,...]")
		os.Exit(2)
	}
	r.load, r.duration = flag.Arg(1), time.Duration(*seconds)*time.Second
	if r.isLoading() {
		r.duration = maxLoadingTime
		if flag.Arg(0) == "etcd" {
			connect = newEtcdLeader
		}
	}
	// A server that hangs must not hang the bench.
	ctx, cancel := context.WithTimeout(context.Background(), r.duration+time.Minute)
	defer cancel()
	var err error
	if r.system, err = connect(strings.Split(flag.Arg(2), ",")); err == nil {
		switch {
		case r.load == "fill":
			err = r.fill(ctx)
		case r.isLoading():
			err = r.measureLoading(ctx)
		default:
			err = r.measure(ctx)
		}
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "FAILED: %s on %s: %v\n", r.load, flag.Arg(0), err)
		os.Exit(1)
	}
}

func (r *run) fill(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(16)
	for n := range keys {
		group.Go(func() error { return r.system.put(ctx, key(n), value) })
	}
	for n := range accounts {
		group.Go(func() error { return r.system.open(ctx, account(n), []byte(strconv.Itoa(balance))) })
	}
	return group.Wait()
}

// measure counts the operations that end within the measured time, and prints the result.
func (r *run) measure(ctx context.Context) error {
	start := time.Now().Add(warmUp)
	end := start.Add(r.duration)
	times := make([][]time.Duration, r.clients)
	group, working := errgroup.WithContext(ctx)
	for client := range r.clients {
		dice := rand.New(rand.NewPCG(r.seed, uint64(client)))
		group.Go(func() error {
			for began := time.Now(); began.Before(end); began = time.Now() {
				conflicts, err := r.operation(working, dice)
				if err != nil {
					return err
				}
				if now := time.Now(); now.After(start) && now.Before(end) {
					times[client] = append(times[client], now.Sub(began))
					r.conflicts.Add(conflicts)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	// This read also resolves the locks that commits in the background have not removed yet.
	if err := r.checkTotal(ctx); err != nil {
		return err
	}
	all := slices.Sorted(slices.Values(slices.Concat(times...)))
	if len(all) == 0 {
		return fmt.Errorf("no operation ended within %v", r.duration)
	}
	return json.NewEncoder(os.Stdout).Encode(result{
		PerSecond: float64(len(all)) / r.duration.Seconds(),
		P50:       percentile(all, 50),
		P99:       percentile(all, 99),
		Conflicts: float64(r.conflicts.Load()) / r.duration.Seconds(),
	})
}

// percentile returns the nth percentile of sorted times, in milliseconds.
func percentile(sorted []time.Duration, n int) float64 {
	return sorted[len(sorted)*n/100].Seconds() * 1000
}

// operation executes one operation of the load, and returns the number of its conflicts.
func (r *run) operation(ctx context.Context, dice *rand.Rand) (int64, error) {
	switch r.load {
	case "put":
		return 0, r.system.put(ctx, key(dice.IntN(keys)), value)
	case "scan":
		first := dice.IntN(keys - batchKeys)
		found, err := r.system.scan(ctx, key(first), key(first+batchKeys))
		if err == nil && found != batchKeys {
			err = fmt.Errorf("a scan found %d keys instead of %d", found, batchKeys)
		}
		return 0, err
	case "get":
		return 0, r.get(ctx, key(dice.IntN(keys)))
	case "put-get":
		return 0, r.putThenGet(ctx, key(dice.IntN(keys)))
	case "put-get-new":
		return 0, r.putThenGet(ctx, newKey())
	case "transfer", "transfer-1pc":
		from := dice.IntN(accounts)
		to := (from + 1 + dice.IntN(accounts-1)) % accounts
		for conflicts := int64(0); ; conflicts++ {
			done, err := r.system.transfer(ctx, account(from), account(to), r.load == "transfer-1pc")
			if done || err != nil {
				return conflicts, err
			}
		}
	}
	return 0, fmt.Errorf("%q is not a load: main.go lists them", r.load)
}

// get reads a key, and checks its value.
func (r *run) get(ctx context.Context, key string) error {
	found, err := r.system.get(ctx, key)
	if err == nil && !bytes.Equal(found, value) {
		err = fmt.Errorf("read %q from %s instead of the value that was written", found, key)
	}
	return err
}

func (r *run) putThenGet(ctx context.Context, key string) error {
	if err := r.system.put(ctx, key, value); err != nil {
		return err
	}
	return r.get(ctx, key)
}

func (r *run) checkTotal(ctx context.Context) error {
	balances, err := r.system.balances(ctx)
	if err != nil {
		return err
	}
	total := 0
	for _, text := range balances {
		n, err := strconv.Atoi(string(text))
		if err != nil {
			return err
		}
		total += n
	}
	if len(balances) != accounts || total != accounts*balance {
		return fmt.Errorf("%d accounts hold %d, but %d should hold %d", len(balances), total, accounts, accounts*balance)
	}
	return nil
}
