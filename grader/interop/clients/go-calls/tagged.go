//go:build !later

package main

// valueOf returns the value in the result of a transaction's Get, whose type has changed after 2.0.7.
func valueOf(value []byte) []byte { return value }
