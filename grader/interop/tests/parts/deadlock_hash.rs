//! The Go client retries a statement only if it knows the hash of the deadlock's key.

use txn::Error;
use txn::lock_wait::LockWaits;

#[test]
fn a_deadlock_has_the_farmhash_of_the_held_key() {
    let waits = LockWaits::new();
    let _first = waits.wait(1.into(), 2.into(), b"a").unwrap();
    let Err(Error::Key(error)) = waits.wait(2.into(), 1.into(), b"z") else {
        panic!("the second request closes a cycle")
    };
    assert_eq!(error.deadlock.unwrap().deadlock_key_hash, 0xb345_4265_b6df_75e3);
}
