package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

const (
	accounts = 10
	each     = 1000
)

// bank transfers money between accounts in different regions, and remembers all balances.
type bank struct {
	client *txnkv.Client
	prefix string
	// The acknowledged balances.
	balances       [accounts]int
	commits, scans int
	longest        time.Duration
}

func newBank(client *txnkv.Client, prefix string) *bank {
	return &bank{client: client, prefix: prefix}
}

func (b *bank) key(account int) []byte {
	return fmt.Appendf(nil, "%s%d", b.prefix, account)
}

// run opens the accounts, transfers money while working returns true, and checks all balances at the
// end.
func (b *bank) run(ctx context.Context, working func() bool) error {
	txn, err := b.client.Begin()
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	for n := range accounts {
		if err := txn.Set(b.key(n), []byte(strconv.Itoa(each))); err != nil {
			return err
		}
		b.balances[n] = each
	}
	if err := txn.Commit(ctx); err != nil {
		return fmt.Errorf("commit of the first balances: %w", err)
	}
	for round := 0; working(); round++ {
		began := time.Now()
		if err := b.transfer(ctx, round); err != nil {
			return fmt.Errorf("transaction %d (%s): %w", round, kinds[round%len(kinds)].name, err)
		}
		b.longest = max(b.longest, time.Since(began))
		if round%50 == 49 {
			if err := b.scan(ctx); err != nil {
				return err
			}
		}
		time.Sleep(pause)
	}
	return b.scan(ctx)
}

// kinds are the ways to commit that the client offers.
var kinds = []struct {
	name string
	set  func(*transaction.KVTxn)
}{
	{"optimistic", func(*transaction.KVTxn) {}},
	{"pessimistic", func(txn *transaction.KVTxn) { txn.SetPessimistic(true) }},
	{"async commit", func(txn *transaction.KVTxn) { txn.SetEnableAsyncCommit(true) }},
	{"one phase", func(txn *transaction.KVTxn) { txn.SetEnable1PC(true) }},
	{"rollback", func(txn *transaction.KVTxn) { txn.SetPessimistic(true) }},
}

func (b *bank) transfer(ctx context.Context, round int) error {
	from, to, amount := round%accounts, (round*3+5)%accounts, round%7
	if from == to {
		to = (to + 1) % accounts
	}
	txn, err := b.client.Begin()
	if err != nil {
		return err
	}
	kind := kinds[round%len(kinds)]
	kind.set(txn)
	if txn.IsPessimistic() {
		lock := kv.NewLockCtx(txn.StartTS(), kv.LockAlwaysWait, time.Now())
		if err := txn.LockKeys(ctx, lock, b.key(from), b.key(to)); err != nil {
			return fmt.Errorf("lock: %w", err)
		}
	}
	for _, change := range []struct{ account, amount int }{{from, -amount}, {to, amount}} {
		found, err := txn.Get(ctx, b.key(change.account))
		if err != nil {
			return fmt.Errorf("get: %w", err)
		}
		if err := b.check("get", change.account, found.Value); err != nil {
			return err
		}
		balance := strconv.Itoa(b.balances[change.account] + change.amount)
		if err := txn.Set(b.key(change.account), []byte(balance)); err != nil {
			return err
		}
	}
	if kind.name == "rollback" {
		return txn.Rollback()
	}
	if err := txn.Commit(ctx); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	b.balances[from] -= amount
	b.balances[to] += amount
	b.commits++
	return nil
}

func (b *bank) check(call string, account int, found []byte) error {
	if expected := strconv.Itoa(b.balances[account]); string(found) != expected {
		return fmt.Errorf("%s %s: found %q, but the last acknowledged value is %q",
			call, b.key(account), found, expected)
	}
	return nil
}

// scan compares all balances in one snapshot with the acknowledged ones.
func (b *bank) scan(ctx context.Context) error {
	now, err := b.client.GetTimestamp(ctx)
	if err != nil {
		return fmt.Errorf("timestamp: %w", err)
	}
	pairs, err := b.client.GetSnapshot(now).Iter([]byte(b.prefix), []byte(b.prefix+"~"))
	if err != nil {
		return fmt.Errorf("scan: %w", err)
	}
	defer pairs.Close()
	found := 0
	for ; pairs.Valid(); found++ {
		if found == accounts || string(pairs.Key()) != string(b.key(found)) {
			return fmt.Errorf("scan: found the unexpected key %s", pairs.Key())
		}
		if err := b.check("scan", found, pairs.Value()); err != nil {
			return err
		}
		if err := pairs.Next(); err != nil {
			return fmt.Errorf("scan: %w", err)
		}
	}
	if found != accounts {
		return fmt.Errorf("scan: found %d accounts, expected %d", found, accounts)
	}
	b.scans++
	return nil
}
