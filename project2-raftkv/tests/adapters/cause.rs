//! The text of a store's error in a test's failure.

use raftkv::Error;

/// Returns the error's text without its advice, which is for the operator of a real store. In a
/// test, the disk is sound and the cause is in the code.
pub fn cause(error: &Error) -> String {
    if let Error::WrongStore { found, wanted } = error {
        return format!("this disk belongs to store {found} and was opened as store {wanted}");
    }
    // An error of the log passes through consensus as text, so any variant may have the advice.
    let corrupt = Error::Corrupt(String::new()).to_string();
    let advice = corrupt.split_once("()").map_or("", |(_, advice)| advice);
    error.to_string().replace(advice, "")
}
