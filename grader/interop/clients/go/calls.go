package main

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

// answerCalls makes one call for each line of the input. The test's changes/caller.rs has the
// format.
func answerCalls(pd []string, _ time.Duration) error {
	ctx := context.Background()
	raw, err := rawkv.NewClient(ctx, pd, config.DefaultConfig().Security)
	if err != nil {
		return fmt.Errorf("raw client: %w", err)
	}
	defer raw.Close()
	client, err := txnkv.NewClient(pd)
	if err != nil {
		return fmt.Errorf("transactional client: %w", err)
	}
	defer client.Close()

	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		words := bytes.Fields([]byte(input.Text()))
		var values [][]byte
		if name, isRaw := strings.CutPrefix(string(words[0]), "raw-"); isRaw {
			values, err = rawCall(ctx, raw, name, words[1:])
		} else {
			values, err = txnCall(ctx, client, name, words[1:])
		}
		if err != nil {
			fmt.Printf("error %q\n", err)
		} else {
			fmt.Printf("ok %s\n", bytes.Join(values, []byte(" ")))
		}
	}
	return input.Err()
}

// rawCall makes one raw call, and returns the values that it has read.
func rawCall(ctx context.Context, client *rawkv.Client, name string, args [][]byte) ([][]byte, error) {
	switch name {
	case "get":
		value, err := client.Get(ctx, args[0])
		return [][]byte{value}, err
	case "scan":
		_, values, err := client.Scan(ctx, args[0], args[1], 10)
		return values, err
	default:
		return nil, client.BatchPut(ctx, args[:2], [][]byte{args[2], args[2]})
	}
}

// txnCall makes one call in a transaction of its own, and returns the values that it has read.
func txnCall(ctx context.Context, client *txnkv.Client, name string, args [][]byte) ([][]byte, error) {
	txn, err := client.Begin()
	if err != nil {
		return nil, err
	}
	switch name {
	case "get":
		entry, err := txn.Get(ctx, args[0])
		return [][]byte{entry.Value}, err
	case "scan":
		var values [][]byte
		pairs, err := txn.Iter(args[0], args[1])
		for ; err == nil && pairs.Valid(); err = pairs.Next() {
			values = append(values, pairs.Value())
		}
		return values, err
	default:
		if err := errors.Join(txn.Set(args[0], args[2]), txn.Set(args[1], args[2])); err != nil {
			return nil, err
		}
		return nil, txn.Commit(ctx)
	}
}
