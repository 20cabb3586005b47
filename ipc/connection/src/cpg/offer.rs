//! Sends a message straight from a shared buffer: the client's side of [`evensong_shm::offer`].

use std::time::{Duration, Instant};

use evensong_proto::{request, Guarantee, Status};
use evensong_shm::offer::Offer;
use evensong_shm::zero_copy::Block;
use evensong_shm::{futex_wait, signal};

use super::send::block_request;
use crate::requests::{must_dispatch_first, LIVENESS_INTERVAL};
use crate::Connection;

/// Longest wait for the daemon to claim an offer.
const CLAIM_WAIT: Duration = Duration::from_millis(2);

/// Offers a block to the daemon, and returns true once the daemon has read it. Returns false if no offer can be made,
/// or if the daemon has not claimed it within `CLAIM_WAIT`; the caller must then send a copy.
pub fn send(connection: &Connection, guarantee: Guarantee, block: Block) -> Result<bool, Status> {
    let (channel, control) = (&connection.channel, connection.channel.control());
    let offer = Offer(control.offer_state());
    if connection.flow_control() || must_dispatch_first(channel) || !offer.open() {
        return Ok(false);
    }
    let request = block_request(request::mcast_flags(guarantee) | request::OFFERED, block);
    connection.requests.send(channel, request).inspect_err(|_| offer.close())?;
    let start = Instant::now();
    while !offer.is_complete() {
        let left = CLAIM_WAIT.checked_sub(start.elapsed());
        if left.is_none() && offer.withdraw() {
            return Ok(false);
        }
        if left.is_none() && !channel.check_alive() {
            return Err(Status::Library);
        }
        let state = signal::announce(control.offer_waiting(), offer.0);
        if !offer.is_complete() {
            futex_wait(offer.0, state, left.unwrap_or(LIVENESS_INTERVAL));
        }
    }
    offer.close();
    Ok(true)
}
