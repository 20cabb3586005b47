//! Logs a failing operation, and lists it for the diagnosis.

use std::fmt::Display;

use super::level::Subsystem;
use crate::failures::{self, Operation};

/// Lists a passing failure, and logs the first one of a series.
#[cold]
pub fn report_failure(operation: Operation, error: impl Display) {
    let error = error.to_string();
    if failures::record(operation, &error) {
        super::error!(Subsystem::Main, "The daemon {}", operation.describe(&error));
    }
}

/// Returns the value of `result`, or reports its error.
#[inline]
pub fn ok_or_report<T>(operation: Operation, result: Result<T, impl Display>) -> Option<T> {
    result.map_err(|error| report_failure(operation, error)).ok()
}
