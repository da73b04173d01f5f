//! The program `grade-class`. All of its code is in the library.

#[cfg(unix)]
fn main() -> std::process::ExitCode {
    class::sandbox::inner::run_if_asked().unwrap_or_else(class::cli::main)
}

#[cfg(not(unix))]
fn main() {
    eprintln!("this system cannot grade a class or write an exam; use Linux");
    std::process::exit(2);
}
