//! The test program of the toy course. It is written by hand, because the grader's tests must not
//! depend on `sim`.

use std::process::ExitCode;

use kv::Store;
use kv_suite::Test;
use kv_suite::program::Check;

fn check(test: &Test) -> Check {
    match test.name {
        "stage1::put::a_put_is_counted" => |_| {
            let mut store = Store::default();
            store.put("k", "v");
            same(&1, &store.len())
        },
        "stage1::get::an_absent_key_has_no_value" => |_| same(&None, &Store::default().get("k")),
        "stage1::get::the_last_put_wins" => |seed| {
            let mut store = Store::default();
            let last = seed.to_string();
            store.put("k", "first");
            store.put("k", &last);
            same(&Some(last), &store.get("k"))
        },
        "stage2::scan::keys_come_in_order" => |_| {
            let mut store = Store::default();
            store.put("b", "");
            store.put("a", "");
            same(&vec!["a".to_owned(), "b".to_owned()], &store.scan())
        },
        other => panic!("no such test: {other}"),
    }
}

fn same<T: PartialEq + std::fmt::Debug>(expected: &T, seen: &T) -> Result<(), [String; 2]> {
    if expected == seen {
        return Ok(());
    }
    Err([format!("expected: {expected:?}"), format!("seen:     {seen:?}")])
}

fn main() -> ExitCode {
    let mut store = Store::default();
    kv_suite::program::main(check, &mut |words| match *words {
        ["put", key, value] => {
            store.put(key, value);
            "done".to_owned()
        }
        ["get", key] => store.get(key).map_or("none".to_owned(), |value| format!("some {value}")),
        ["len"] => store.len().to_string(),
        ["scan"] => store.scan().join(","),
        _ => "what?".to_owned(),
    })
}
