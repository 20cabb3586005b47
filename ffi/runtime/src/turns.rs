//! Places for the state of dispatches, which a thread that ends without returning leaves tidy.
//!
//! A dispatch calls back and waits with nothing to destroy in its frame, since a thread may be
//! cancelled there (see `guard.rs`). So its state lies in a place that belongs to the thread, and
//! the thread's end cleans up what is still under way: nothing is lost by a cancelled thread, nor
//! by one whose callback calls pthread_exit. Callbacks may dispatch another handle: a thread has
//! as many places as it needed at a time.
//!
//! A callback may also leave by longjmp. Its dispatch never goes on, and that shows when the thread dispatches
//! again from a frame that is not below it: then it is cleaned up as if the thread had ended.
//!
//! The child of a fork inside a callback has the turn, too, and most such children end soon. What
//! the callback holds is the parent's, so a child leaves alone what its parent had under way.

use std::cell::RefCell;
use std::ops::Range;
use std::ptr::NonNull;
use std::thread::LocalKey;

use evensong_proto::Status;

use crate::{guard_quick, sys};

/// The state of one call of dispatch.
pub trait Turn {
    /// Not under way: nothing to clean up, and the place can be used again.
    fn is_over(&self) -> bool;
    /// Its thread ends without returning to it.
    fn abandon(&mut self);
}

/// The places of a thread; for a `thread_local`.
pub struct Turns<T: Turn>(RefCell<Places<T>>);

struct Places<T> {
    /// The process that the turns are of; known from the first one on.
    process: u32,
    /// Each with the address of the frame that began its turn.
    all: Vec<(NonNull<T>, usize)>,
    /// The thread's stack, once it was asked for.
    stack: Option<Range<usize>>,
}

impl<T: Turn> Places<T> {
    /// Cleans up turns whose frames are gone: those not above `frame`. Only on the thread's own stack: a
    /// program may have others, and what lies above what there says nothing.
    fn abandon_lost(&mut self, frame: usize) {
        // SAFETY: from a box, freed by nobody but our drop; the thread itself is here.
        let is_lost = |(place, begun): &(NonNull<T>, usize)| *begun <= frame && unsafe { !place.as_ref().is_over() };
        // Nearly always none is, and to ask for the process is a system call.
        if !self.all.iter().any(is_lost) || self.process != std::process::id() {
            return;
        }
        let stack = self.stack.get_or_insert_with(sys::stack);
        for (place, begun) in &mut self.all {
            if *begun <= frame && stack.contains(begun) && stack.contains(&frame) {
                // SAFETY: as above, and no frame is left that uses the turn.
                let turn = unsafe { place.as_mut() };
                if !turn.is_over() {
                    turn.abandon();
                }
            }
        }
    }
}

impl<T: Turn> Default for Turns<T> {
    fn default() -> Turns<T> {
        Turns::new()
    }
}

impl<T: Turn> Turns<T> {
    /// None yet.
    pub const fn new() -> Turns<T> {
        Turns(RefCell::new(Places { process: 0, all: Vec::new(), stack: None }))
    }

    /// Whether this is a signal handler that came while the thread was busy with its places.
    fn is_interrupted(&self) -> bool {
        self.0.try_borrow_mut().is_err()
    }

    /// Puts `turn` into a place that is free. It must have begun before the next one is put. `frame`: an
    /// address in the frame that calls back.
    pub fn put(&self, turn: T, frame: usize) -> NonNull<T> {
        let mut places = self.0.borrow_mut();
        if !places.all.is_empty() {
            places.abandon_lost(frame);
        }
        for (place, begun) in &mut places.all {
            // SAFETY: from a box, freed by nobody but our drop; a turn that is over is not in use.
            unsafe {
                if place.as_ref().is_over() {
                    *begun = frame;
                    place.write(turn);
                    return *place;
                }
            }
        }
        let place = NonNull::from(Box::leak(Box::new(turn)));
        if places.all.is_empty() {
            places.process = std::process::id();
        }
        places.all.push((place, frame));
        place
    }
}

impl<T: Turn> Drop for Turns<T> {
    fn drop(&mut self) {
        let places = self.0.get_mut();
        if places.all.is_empty() || places.process != std::process::id() {
            return;
        }
        for (place, _) in places.all.drain(..) {
            // SAFETY: from a box, and the thread that used it is at its end.
            let mut turn = unsafe { Box::from_raw(place.as_ptr()) };
            if !turn.is_over() {
                turn.abandon();
            }
        }
    }
}

/// A turn in its place, to be used by the call that began it, until it is over.
pub struct Active<T>(NonNull<T>);

impl<T> Clone for Active<T> {
    fn clone(&self) -> Active<T> {
        *self
    }
}

impl<T> Copy for Active<T> {}

impl<T: Turn + 'static> Active<T> {
    /// Makes a turn and puts it into a place of this thread.
    pub fn begin(
        turns: &'static LocalKey<Turns<T>>,
        turn: impl FnOnce() -> Result<T, Status>,
    ) -> Result<Active<T>, Status> {
        let mut begun = Err(Status::Library);
        // Its distance from the frame that calls back is always the same.
        let frame = (&raw const begun).addr();
        guard_quick(|| {
            begun = match turns.try_with(Turns::is_interrupted) {
                Ok(true) => Err(Status::TryAgain),
                Ok(false) => turn().map(|turn| Active(turns.with(|turns| turns.put(turn, frame)))),
                // Dispatching while the thread ends is allowed; that place is never freed.
                Err(_) => turn().map(|turn| Active(NonNull::from(Box::leak(Box::new(turn))))),
            };
            Status::Ok
        });
        begun
    }

    /// The turn.
    pub fn turn(&mut self) -> &mut T {
        // SAFETY: a place is used by one turn at a time, and by its own thread.
        unsafe { self.0.as_mut() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::sync::Arc;

    struct Counted(Option<Arc<AtomicU32>>);

    impl Turn for Counted {
        fn is_over(&self) -> bool {
            self.0.is_none()
        }

        fn abandon(&mut self) {
            if let Some(count) = self.0.take() {
                count.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    thread_local! {
        static TURNS: Turns<Counted> = const { Turns::new() };
    }

    #[test]
    fn what_is_under_way_at_the_end_of_a_thread_is_abandoned() {
        let count = Arc::new(AtomicU32::new(0));
        let given = Arc::clone(&count);
        let thread = std::thread::spawn(move || {
            TURNS.with(|turns| {
                let mut first = turns.put(Counted(Some(Arc::clone(&given))), 2);
                let second = turns.put(Counted(Some(Arc::clone(&given))), 1);
                assert_ne!(first, second);
                // SAFETY: a place of this thread.
                unsafe { first.as_mut() }.0 = None;
                assert_eq!(turns.put(Counted(Some(given)), 2), first);
            });
        });
        thread.join().expect("no panic");
        assert_eq!(count.load(Ordering::Relaxed), 2);
    }

    #[test]
    fn what_a_longjmp_left_behind_is_abandoned_by_the_next_one_from_there() {
        let count = Arc::new(AtomicU32::new(0));
        let given = Arc::clone(&count);
        let thread = std::thread::spawn(move || {
            let here = (&raw const given).addr();
            let abandoned = || given.load(Ordering::Relaxed);
            TURNS.with(|turns| {
                let put = |frame| turns.put(Counted(Some(Arc::clone(&given))), frame);
                put(here);
                put(here - 64);
                assert_eq!(abandoned(), 0, "a callback that dispatches is below");
                put(usize::MAX);
                assert_eq!(abandoned(), 0, "another stack says nothing");
                put(here - 64);
                assert_eq!(abandoned(), 1);
                put(here);
                assert_eq!(abandoned(), 3);
            });
        });
        thread.join().expect("no panic");
    }
}
