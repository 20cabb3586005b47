//! Tells the loop whether to expect a *call*, which is a request whose client waits for the reply.
//!
//! Calls often come in a series, and unlike a message, a call need not wait for the token. So a loop that has just
//! answered one spins wherever the token is, and takes no nap, which the next call could not end.

/// The numbers of answered calls at two earlier moments.
#[derive(Debug, Default)]
pub struct Calls {
    before_wait: u64,
    before_sleep: u64,
}

impl Calls {
    /// The loop has run out of work, after `answered` calls in all. Returns whether one of them is new. Each call thus
    /// earns one spin, and a circling token, which ends every spin with work, cannot keep the loop from sleeping.
    #[inline]
    pub fn begin_wait(&mut self, answered: u64) -> bool {
        std::mem::replace(&mut self.before_wait, answered) != answered
    }

    /// The loop is about to sleep. Returns whether it has answered a call or taken a note since it last slept.
    pub fn begin_sleep(&mut self, answered: u64) -> bool {
        std::mem::replace(&mut self.before_sleep, answered) != answered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_earns_one_spin_and_prevents_one_nap() {
        let mut calls = Calls::default();
        assert_eq!([0, 1, 1, 1].map(|answered| calls.begin_wait(answered)), [false, true, false, false]);
        assert_eq!([1, 1].map(|answered| calls.begin_sleep(answered)), [true, false]);
    }
}
