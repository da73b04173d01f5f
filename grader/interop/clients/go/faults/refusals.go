package faults

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

// FullDisk commits the keys a and z with async commit, and holds the prewrite of z while another
// client reads a. The keys must be in different regions. The caller fills the disk before that read
// and frees it afterwards: each time, this function prints a line and waits for a line of input.
func FullDisk(pd []string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	// Otherwise the read would make the late prewrite fall back to two phases, as it is on the
	// same store.
	config.UpdateGlobal(func(c *config.Config) { c.TiKVClient.AsyncCommit.SafeWindow = limit })
	writer, err := txnkv.NewClient(pd)
	if err != nil {
		return err
	}
	reader, err := txnkv.NewClient(pd)
	if err != nil {
		return err
	}
	input := bufio.NewReader(os.Stdin)
	pause := func(report string) error {
		fmt.Println(report)
		_, err := input.ReadString('\n')
		return err
	}

	txn, err := writer.Begin()
	if err != nil {
		return err
	}
	a, z := []byte("a"), []byte("z")
	if err := errors.Join(txn.Set(a, []byte("new")), txn.Set(z, []byte("new"))); err != nil {
		return err
	}
	txn.SetEnableAsyncCommit(true)
	locked, arrives := newEvent(), newEvent()
	intercept(txn, func(c call) answer {
		if c.locks(z) {
			<-arrives.done
		}
		result := c.send()
		if c.locks(a) && result.succeeded() {
			locked.fire()
		}
		return result
	})
	commit := inBackground(func() error { return txn.Commit(ctx) })
	if err := reach(locked, commit); err != nil {
		return err
	}
	if err := pause("a is locked"); err != nil {
		return err
	}
	if err := pause("the reader gets " + describe(ctx, reader, a)); err != nil {
		return err
	}
	arrives.fire()
	outcome := <-commit
	fmt.Printf("the commit returns %v, and then %s %s\n",
		outcome, describe(ctx, reader, a), describe(ctx, reader, z))
	return nil
}

// describe reads a key in a new transaction, and returns the key with its value or with the error.
func describe(ctx context.Context, client *txnkv.Client, key []byte) string {
	txn, err := client.Begin()
	if err != nil {
		return oneLine(err)
	}
	entry, err := txn.Get(ctx, key)
	if err != nil {
		return fmt.Sprintf("%s: %s", key, oneLine(err))
	}
	return fmt.Sprintf("%s=%s", key, entry.Value)
}

// RefusedReads sends raw reads that a store refuses, and checks that each fails with its reason.
func RefusedReads(pd []string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	client, err := rawkv.NewClientWithOpts(ctx, pd)
	if err != nil {
		return err
	}
	defer client.Close()
	a, z := []byte("a"), []byte("z")
	if err := client.Put(ctx, a, []byte("there")); err != nil {
		return err
	}
	values, getError := client.BatchGet(ctx, [][]byte{a, bytes.Repeat(z, 8193)})
	keys, _, scanError := client.Scan(ctx, a, z, 10, rawkv.SetColumnFamily("colour"))
	return errors.Join(
		expectRefusal("BatchGet", values, getError, "use a shorter key"),
		expectRefusal("Scan", keys, scanError, "unknown column family"),
	)
}

func expectRefusal(name string, result [][]byte, err error, reason string) error {
	if err != nil && strings.Contains(err.Error(), reason) {
		return nil
	}
	return fmt.Errorf("%s returned %q and the error %v, but must say %q", name, result, err, reason)
}
