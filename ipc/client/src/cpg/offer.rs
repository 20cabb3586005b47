//! Sends a message straight from a [`SharedBuffer`]: the client's side of [`evensong_shm::offer`].

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use evensong_proto::{request, Guarantee, RecordHeader, Status};
use evensong_shm::loans::Loan;
use evensong_shm::offer::Offer;
use evensong_shm::{futex_wait, signal};

use super::SharedBuffer;
use crate::Connection;

/// Longest wait for the daemon to claim an offer.
const CLAIM_WAIT: Duration = Duration::from_millis(2);
/// How often a sender whose offer is claimed checks that the daemon is alive.
const LIVENESS_EVERY: Duration = Duration::from_millis(100);

/// Lets the daemon read a message in place, and returns when it has. False: the caller must send a copy.
#[inline]
pub fn send_in_place(connection: &Connection, guarantee: Guarantee, message: SharedBuffer) -> Result<bool, Status> {
    let least = connection.control().offer_min().load(Ordering::Relaxed);
    if least == 0 || !(least..=connection.max_atomic()).contains(&message.0.len) {
        return Ok(false);
    }
    offer(connection, guarantee, message.0)
}

fn offer(connection: &Connection, guarantee: Guarantee, Loan { at, len }: Loan) -> Result<bool, Status> {
    let control = connection.control();
    let offer = Offer(control.offer_state());
    if connection.flow_control() || connection.holds_itself_up() || !offer.open() {
        return Ok(false);
    }
    let flags = request::mcast_flags(guarantee) | request::LENT | request::OFFERED;
    let header = RecordHeader { len: 0, kind: request::kind::CPG_MCAST, flags, a: at, b: len };
    // SAFETY: there are no entries.
    unsafe { connection.send_record(header, &[], &[]) }.inspect_err(|_| offer.close())?;
    let start = Instant::now();
    while !offer.is_complete() {
        let left = CLAIM_WAIT.checked_sub(start.elapsed());
        if left.is_none() && offer.withdraw() {
            return Ok(false);
        }
        if left.is_none() && !connection.look_alive() {
            return Err(Status::Library);
        }
        let state = signal::announce(control.offer_waiting(), offer.0);
        if !offer.is_complete() {
            futex_wait(offer.0, state, left.unwrap_or(LIVENESS_EVERY));
        }
    }
    offer.close();
    Ok(true)
}
