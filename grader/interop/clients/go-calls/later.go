//go:build later

package main

import "github.com/tikv/client-go/v2/kv"

// valueOf returns the value in the result of a transaction's Get.
func valueOf(entry kv.ValueEntry) []byte { return entry.Value }
