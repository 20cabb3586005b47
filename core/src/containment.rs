//! Confines a panic to an optional part.
//!
//! A panic in ordering, membership or quorum must end the daemon, because its state is then unknown. But all nodes get
//! the same input, so a panic in any other part would end them all at once. Such a part runs inside [`contain_panic`],
//! and its owner discards the part's state after a panic.

use std::cell::Cell;
use std::panic::{catch_unwind, AssertUnwindSafe};

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work`. If it panics, returns the panic's message. The caller must not use anything that `work` may have left
/// half changed.
pub fn contain_panic<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    let outer = IS_CONTAINED.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CONTAINED.set(outer);
    result.map_err(|panic| {
        let literal = panic.downcast_ref::<&str>().copied();
        literal.or(panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("a panic without a message").to_owned()
    })
}

/// Whether this thread is inside [`contain_panic`]. A panic hook that aborts the process must check this first.
pub fn is_contained() -> bool {
    IS_CONTAINED.get()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_yields_its_message_and_ends_the_containment() {
        let index = 7;
        assert_eq!(contain_panic(is_contained), Ok(true));
        assert_eq!(contain_panic(|| panic!("no entry {index}")), Err::<(), _>("no entry 7".to_owned()));
        assert!(!is_contained());
    }
}
