//! Runs the part `engine` of the bench `rivals`.

mod common;
mod tables;

fn main() {
    tables::run("engine");
}
