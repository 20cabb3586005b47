//! Kernel interfaces that need `unsafe` or binary layouts, each behind a safe function.

mod bus_error;
pub mod clock;
pub mod fatal;
pub mod fork;
pub mod futex;
pub mod mapping;
pub mod memory;
pub mod netlink;
pub mod pages;
pub mod process;
#[cfg(test)]
pub mod refuse;
pub mod resident;
pub mod scheduling;
pub mod secret;
pub mod socket;
pub mod sysv;
pub mod wait;
pub mod watchdog;
pub mod word;
