// kv/src/lib.rs: Store::scan
{
        my_first_attempt()
    }

