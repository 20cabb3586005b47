//! Operands of the commands that take none.
//!
//! Corosync's commands ignore them, so scripts may pass some. An option that stops a node or changes votes still rejects
//! them, with `conflicts_with = "operands"`, because its user may have meant the operand as the target.

use std::ffi::OsString;

use crate::{complain, printable};

/// The arguments that belong to no option.
#[derive(clap::Args, Debug)]
pub struct Operands {
    #[arg(hide = true, value_name = "OPERAND")]
    operands: Vec<OsString>,
}

impl Operands {
    /// Prints a warning for each of them.
    pub fn ignore(&self) {
        for operand in &self.operands {
            complain(&format!("Ignoring the argument '{}'; see -h", printable(operand.as_encoded_bytes())));
        }
    }
}
