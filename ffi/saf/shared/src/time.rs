//! Converts between `SaTimeT` and the daemon's durations. The daemon's SA Forum services do not use the wall clock, so
//! the library reads it.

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

/// Fails with `SA_AIS_ERR_TIMEOUT` if the timeout is 0. A call makes this check if it does so in openais.
pub fn nonzero_timeout(timeout: SaTimeT) -> Result {
    ensure(timeout != 0, Status::Timeout)
}
