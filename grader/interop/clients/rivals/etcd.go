package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcd uses etcd's client. A transfer reads both accounts in one request. A second request writes
// them if their revisions are unchanged.
type etcd struct {
	client *clientv3.Client
}

func newEtcd(members []string) (system, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: members})
	return etcd{client}, err
}

// newEtcdLeader sends all calls to the leader, which is etcd's best case for large writes.
func newEtcdLeader(members []string) (system, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: members})
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, member := range members {
		status, err := client.Status(ctx, member)
		if err != nil {
			return nil, err
		}
		if status.Leader == status.Header.MemberId {
			return newEtcd([]string{member})
		}
	}
	return nil, fmt.Errorf("none of %v leads", members)
}

func (e etcd) put(ctx context.Context, key string, value []byte) error {
	_, err := e.client.Put(ctx, key, string(value))
	return err
}

func (e etcd) get(ctx context.Context, key string) ([]byte, error) {
	found, err := e.client.Get(ctx, key)
	if err != nil || len(found.Kvs) == 0 {
		return nil, err
	}
	return found.Kvs[0].Value, nil
}

func (e etcd) putAll(ctx context.Context, keys [][]byte, value []byte) error {
	var puts []clientv3.Op
	for _, key := range keys {
		puts = append(puts, clientv3.OpPut(string(key), string(value)))
	}
	_, err := e.client.Txn(ctx).Then(puts...).Commit()
	return err
}

func (e etcd) commitAll(ctx context.Context, keys [][]byte, value []byte) error {
	return e.putAll(ctx, keys, value)
}

func (e etcd) scan(ctx context.Context, start, end string) (int, error) {
	found, err := e.client.Get(ctx, start, clientv3.WithRange(end))
	if err != nil {
		return 0, err
	}
	return len(found.Kvs), nil
}

func (e etcd) open(ctx context.Context, account string, balance []byte) error {
	return e.put(ctx, account, balance)
}

func (e etcd) transfer(ctx context.Context, from, to string, _ bool) (bool, error) {
	read, err := e.client.Txn(ctx).Then(clientv3.OpGet(from), clientv3.OpGet(to)).Commit()
	if err != nil {
		return false, err
	}
	var unchanged []clientv3.Cmp
	var writes []clientv3.Op
	for n, amount := range []int{-1, 1} {
		found := read.Responses[n].GetResponseRange().Kvs
		if len(found) == 0 {
			return false, fmt.Errorf("%s or %s does not exist", from, to)
		}
		account := string(found[0].Key)
		balance, err := add(found[0].Value, amount)
		if err != nil {
			return false, err
		}
		unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(account), "=", found[0].ModRevision))
		writes = append(writes, clientv3.OpPut(account, string(balance)))
	}
	written, err := e.client.Txn(ctx).If(unchanged...).Then(writes...).Commit()
	return err == nil && written.Succeeded, err
}

func (e etcd) balances(ctx context.Context) ([][]byte, error) {
	found, err := e.client.Get(ctx, bankStart, clientv3.WithRange(bankEnd))
	if err != nil {
		return nil, err
	}
	var balances [][]byte
	for _, pair := range found.Kvs {
		balances = append(balances, pair.Value)
	}
	return balances, nil
}
