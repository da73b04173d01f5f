// Command calls makes one call of the official Go client for each line of its input. The test's
// caller.rs has the format.
//
// Usage: calls PD_ADDRESS
//
// This module names version 2.0.7 of the client. For the later commit of the other Go program, build
// it with -modfile=../go/go.mod -tags=later.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/config"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap/zapcore"
)

// limit is the maximum number of pairs in a raw scan.
const limit = 10

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "Usage: calls PD_ADDRESS")
		os.Exit(2)
	}
	if err := answerCalls(os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "FAILED: %v\n", err)
		os.Exit(1)
	}
}

func answerCalls(pd []string) error {
	// The client logs to standard output, which is for the answers.
	stderr := zapcore.Lock(os.Stderr)
	logger, properties, err := log.InitLoggerWithWriteSyncer(&log.Config{Level: "warn"}, stderr, stderr)
	if err != nil {
		return err
	}
	log.ReplaceGlobals(logger, properties)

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
		words := strings.Fields(input.Text())
		var args, values [][]byte
		for _, word := range words[1:] {
			args = append(args, argument(word))
		}
		if name, isRaw := strings.CutPrefix(words[0], "raw-"); isRaw {
			values, err = rawCall(ctx, raw, name, args)
		} else {
			values, err = txnCall(ctx, client, name, args)
		}
		if err != nil {
			fmt.Printf("error %q\n", err)
		} else {
			fmt.Printf("ok %s\n", bytes.Join(values, []byte(" ")))
		}
	}
	return input.Err()
}

// argument returns the key, bound or value that a word stands for.
func argument(word string) []byte {
	switch word {
	case "NONE":
		return nil
	case "TAIL":
		return bytes.Repeat([]byte{0xff}, 10)
	default:
		return []byte(word)
	}
}

// rawCall makes one raw call, and returns the values that it has read.
func rawCall(ctx context.Context, client *rawkv.Client, name string, args [][]byte) ([][]byte, error) {
	switch name {
	case "get":
		value, err := client.Get(ctx, args[0])
		return [][]byte{value}, err
	case "scan":
		_, values, err := client.Scan(ctx, args[0], args[1], limit)
		return values, err
	case "reverse":
		_, values, err := client.ReverseScan(ctx, args[1], args[0], limit)
		return values, err
	case "count":
		sum, err := client.Checksum(ctx, args[0], args[1])
		return [][]byte{strconv.AppendUint(nil, sum.TotalKvs, 10)}, err
	case "delete":
		return nil, client.DeleteRange(ctx, args[0], args[1])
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
		if tikverr.IsErrNotFound(err) {
			return nil, nil
		}
		return [][]byte{valueOf(entry)}, err
	case "scan":
		var values [][]byte
		pairs, err := txn.Iter(args[0], args[1])
		for ; err == nil && pairs.Valid(); err = pairs.Next() {
			values = append(values, pairs.Value())
		}
		return values, err
	case "delete":
		_, err := client.DeleteRange(ctx, args[0], args[1], 1)
		return nil, err
	default:
		if err := errors.Join(txn.Set(args[0], args[2]), txn.Set(args[1], args[2])); err != nil {
			return nil, err
		}
		return nil, txn.Commit(ctx)
	}
}
