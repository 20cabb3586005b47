//! The semaphores that count the requests, responses and events of an openais 0.80.6 or corosync 1 connection.

use std::sync::atomic::Ordering::SeqCst;

use nix::errno::Errno;

use crate::ipc::fault::Fault;
use crate::ipc::shared::{intact, Semaphore};
use crate::sys::futex::Timeout;
use crate::sys::mapping::SharedWords;
use crate::sys::sysv::SemaphoreSet;

/// Offset of the flow-control state in a control file that has a wake semaphore.
const FLOW_CONTROL: u32 = 8;

/// What a semaphore counts, and its index in a System V set.
#[derive(Clone, Copy, Debug)]
pub enum Role {
    Request = 0,
    Response = 1,
    Event = 2,
}

/// POSIX semaphores in the control file.
#[derive(Clone, Debug)]
pub struct Posix {
    control: SharedWords,
    /// Indexed by [`Role`].
    roles: [Semaphore; 3],
    /// From corosync 1.2.7, the client also posts this semaphore after each request and on most dispatch calls. Those
    /// calls fail if the semaphore overflows.
    wake: Option<Semaphore>,
}

impl Posix {
    /// Recognizes the client's release and word size by the offsets at which it has initialized semaphores.
    pub fn detect(control: &SharedWords) -> Option<Posix> {
        // Each layout: whether the client has 64 bits, the offsets of the three semaphores in the order of `Role`, and
        // the offset of the wake semaphore.
        let layouts = [
            (false, [44, 60, 28], Some(12)),
            (true, [80, 112, 48], Some(16)),
            (false, [8, 24, 40], None),
            (true, [8, 40, 72], None),
        ];
        layouts.into_iter().find_map(|(wide, roles, wake)| {
            let (roles, wake) = (roles.map(|at| Semaphore { at, wide }), wake.map(|at| Semaphore { at, wide }));
            let found = roles.iter().chain(&wake).all(|semaphore| semaphore.is_initialized(control));
            found.then(|| Posix { control: control.clone(), roles, wake })
        })
    }

    /// Whether the client is a 64-bit process.
    pub fn is_wide(&self) -> bool {
        self.roles[0].wide
    }
}

/// The semaphores of one connection.
#[derive(Clone, Debug)]
pub enum Semaphores {
    SystemV(SemaphoreSet),
    Posix(Posix),
}

impl Semaphores {
    /// Decrements the request semaphore. Returns false if no request is pending.
    pub fn take_request(&self) -> Result<bool, Fault> {
        match self {
            Semaphores::SystemV(set) => match set.add(Role::Request as u16, -1) {
                Err(Errno::EAGAIN) => Ok(false),
                result => result.map(|()| true).map_err(failed),
            },
            Semaphores::Posix(Posix { control, roles: [request, ..], wake }) => {
                let pending = request.count(control) > 0;
                if pending {
                    request.take(control, 1);
                    wake.iter().for_each(|wake| wake.clear(control));
                }
                intact(control).map(|()| pending)
            }
        }
    }

    /// Blocks until there is a request, and does not take it. May return early.
    ///
    /// A client posts the wake semaphore even if it only dispatches, and must not wake the daemon each time. So the
    /// thread waits on that semaphore only until the first post, clears it, and then waits on the request semaphore.
    /// The timeout `limited` ends this second wait before the wake semaphore can overflow.
    pub fn wait_for_request(&self, unlimited: &Timeout, limited: &Timeout) {
        match self {
            // An error is ignored here, because the event loop gets it too when it tries to take the request.
            Semaphores::SystemV(set) => _ = set.wait(Role::Request as u16),
            Semaphores::Posix(Posix { control, roles: [request, ..], wake: None }) => request.wait(control, unlimited),
            Semaphores::Posix(Posix { control, roles: [request, ..], wake: Some(wake) }) => {
                if request.count(control) == 0 {
                    wake.wait(control, unlimited);
                }
                wake.clear(control);
                request.wait(control, limited);
            }
        }
    }

    /// Adds a positive `count`.
    pub fn post(&self, role: Role, count: u32) -> Result<(), Fault> {
        match self {
            // A System V semaphore counts up to 32767. That is enough, because even the largest event ring buffer holds
            // no more events than that.
            Semaphores::SystemV(set) => {
                i16::try_from(count).map_or(Err(Errno::ERANGE), |count| set.add(role as u16, count)).map_err(failed)
            }
            Semaphores::Posix(Posix { control, roles, .. }) => {
                roles[role as usize].post(control, count);
                intact(control)
            }
        }
    }

    /// Keeps the semaphores usable for a client that has changed its effective user.
    pub fn set_owner(&self, uid: u32, gid: u32) -> Result<(), Fault> {
        match self {
            Semaphores::SystemV(set) => set.set_owner(uid, gid).map_err(failed),
            Semaphores::Posix(_) => Ok(()),
        }
    }

    /// Publishes the flow-control state in the control file. Does nothing for releases without a wake semaphore.
    pub fn set_flow_control(&self, blocked: bool) {
        if let Semaphores::Posix(Posix { control, wake: Some(_), .. }) = self {
            control.word(FLOW_CONTROL).store(blocked.into(), SeqCst);
        }
    }

    /// Wakes a client that waits on a POSIX semaphore. With a System V set, removing the set has that effect.
    pub fn close(&self) {
        let Semaphores::Posix(Posix { control, roles: [_, response, event], wake }) = self else { return };
        if let Some(wake) = wake {
            // The offset of the flag in the control file that marks the connection as closed.
            let closed = if wake.wide { 144 } else { 76 };
            control.word(closed).store(1, SeqCst);
        }
        response.post(control, 1);
        event.post(control, 1);
    }
}

fn failed(error: Errno) -> Fault {
    Fault::invalid(format!("its System V semaphores were removed or changed ({error})"))
}
