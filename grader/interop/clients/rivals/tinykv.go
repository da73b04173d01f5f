package main

import (
	"context"
	"os"
	"slices"

	"github.com/pingcap/log"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
	"go.uber.org/zap/zapcore"
)

// tinyKV uses TiKV's client. A transfer gets a timestamp, reads both accounts in one request, and
// commits.
type tinyKV struct {
	raw *rawkv.Client
	txn *txnkv.Client
}

func newTinyKV(pd []string) (system, error) {
	// The client logs to standard output, which is for the result.
	stderr := zapcore.Lock(os.Stderr)
	logger, properties, err := log.InitLoggerWithWriteSyncer(&log.Config{Level: "error"}, stderr, stderr)
	if err != nil {
		return nil, err
	}
	log.ReplaceGlobals(logger, properties)
	raw, err := rawkv.NewClientWithOpts(context.Background(), pd)
	if err != nil {
		return nil, err
	}
	txn, err := txnkv.NewClient(pd)
	return tinyKV{raw, txn}, err
}

func (t tinyKV) put(ctx context.Context, key string, value []byte) error {
	return t.raw.Put(ctx, []byte(key), value)
}

func (t tinyKV) get(ctx context.Context, key string) ([]byte, error) {
	return t.raw.Get(ctx, []byte(key))
}

func (t tinyKV) putAll(ctx context.Context, keys [][]byte, value []byte) error {
	return t.raw.BatchPut(ctx, keys, slices.Repeat([][]byte{value}, len(keys)))
}

func (t tinyKV) commitAll(ctx context.Context, keys [][]byte, value []byte) error {
	txn, err := t.txn.Begin()
	if err != nil {
		return err
	}
	for _, key := range keys {
		if err := txn.Set(key, value); err != nil {
			return err
		}
	}
	return txn.Commit(ctx)
}

func (t tinyKV) scan(ctx context.Context, start, end string) (int, error) {
	found, _, err := t.raw.Scan(ctx, []byte(start), []byte(end), batchKeys)
	return len(found), err
}

func (t tinyKV) open(ctx context.Context, account string, balance []byte) error {
	return t.commitAll(ctx, [][]byte{[]byte(account)}, balance)
}

func (t tinyKV) transfer(ctx context.Context, from, to string, onePhase bool) (bool, error) {
	txn, err := t.txn.Begin()
	if err != nil {
		return false, err
	}
	txn.SetEnable1PC(onePhase)
	found, err := txn.BatchGet(ctx, [][]byte{[]byte(from), []byte(to)})
	if err != nil {
		return false, err
	}
	for account, amount := range map[string]int{from: -1, to: 1} {
		balance, err := add(found[account].Value, amount)
		if err != nil {
			return false, err
		}
		if err := txn.Set([]byte(account), balance); err != nil {
			return false, err
		}
	}
	err = txn.Commit(ctx)
	if tikverr.IsErrWriteConflict(err) {
		return false, nil
	}
	return err == nil, err
}

func (t tinyKV) balances(ctx context.Context) ([][]byte, error) {
	now, err := t.txn.GetTimestamp(ctx)
	if err != nil {
		return nil, err
	}
	pairs, err := t.txn.GetSnapshot(now).Iter([]byte(bankStart), []byte(bankEnd))
	if err != nil {
		return nil, err
	}
	defer pairs.Close()
	var balances [][]byte
	for ; err == nil && pairs.Valid(); err = pairs.Next() {
		balances = append(balances, pairs.Value())
	}
	return balances, err
}
