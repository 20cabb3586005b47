//! Runs cleanups when a thread ends.
//!
//! The first use of a thread-local variable with a destructor registers that destructor, for which glibc allocates and
//! takes a lock. A signal handler must do neither. So the variables that a handler can reach have no destructor, and
//! their owners ask for a cleanup here instead.

use std::cell::Cell;

use evensong_proto::Status;

use crate::heap;

struct Cleanups(Cell<Vec<Box<dyn FnOnce()>>>);

thread_local! {
    static CLEANUPS: Cleanups = const { Cleanups(Cell::new(Vec::new())) };
}

impl Drop for Cleanups {
    fn drop(&mut self) {
        for cleanup in self.0.take() {
            cleanup();
        }
    }
}

/// Runs `cleanup` when this thread ends, including by cancellation. A thread that has already run its cleanups omits it.
#[cold]
pub(crate) fn at_thread_exit(cleanup: impl FnOnce() + 'static) -> Result<(), Status> {
    heap::prepare_thread()?;
    let _has_ended = CLEANUPS.try_with(|cleanups| {
        let mut list = cleanups.0.take();
        list.push(Box::new(cleanup));
        cleanups.0.set(list);
    });
    Ok(())
}
