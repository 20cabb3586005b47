//! Converts between `SaTimeT` and the durations of the daemon, which has no wall clock.

use std::time::UNIX_EPOCH;

use evensong_proto::Status;
use evensong_types::saais::SaTimeT;

use crate::arguments::ensure;
use crate::Result;

pub fn now() -> SaTimeT {
    UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos() as SaTimeT)
}

pub fn ago(duration: u64) -> SaTimeT {
    now().saturating_sub_unsigned(duration)
}

pub fn duration(time: SaTimeT) -> Result<u64> {
    u64::try_from(time).map_err(|_| Status::InvalidParam)
}

/// For the calls that openais fails at once if their timeout is 0.
pub fn nonzero_timeout(timeout: SaTimeT) -> Result {
    ensure(timeout != 0, Status::Timeout)
}
