//! Measures the raw capacity of a lab (a cluster in network namespaces), as an upper bound for the daemons' throughput.
//! One node sends plain UDP, and all other nodes receive.

use std::time::Duration;

use evensong_lab::lab::{address, Lab};
use evensong_lab::Running;

use crate::network::field;
use crate::session::Session;

/// The name under which the report shows this result.
pub const NAME: &str = "bare UDP";
const TIMEOUT: Duration = Duration::from_secs(10);

/// The bytes per second that reach the slowest receiver.
pub fn rate(session: &Session, lab: &Lab, seconds: f64) -> Result<f64, String> {
    let program = |node| lab.node(node).program(session.program("udpflood")).arg(seconds.to_string());
    let line = |receiver: &mut Running| {
        let line = receiver.line_within(TIMEOUT + Duration::from_secs_f64(seconds));
        line.ok_or_else(|| format!("udpflood: no result {}", receiver.stderr_text().trim()))
    };
    let peers = 2..=lab.nodes().len();
    let mut receivers = Vec::from_iter(peers.clone().map(|node| program(node).spawn()));
    receivers.iter_mut().try_for_each(|receiver| line(receiver).map(drop))?;
    let _sender = program(1).args(peers.map(address)).spawn();
    receivers
        .iter_mut()
        .try_fold(f64::INFINITY, |slowest, receiver| Ok(slowest.min(field(&line(receiver)?, "bytes_per_second")?)))
}
