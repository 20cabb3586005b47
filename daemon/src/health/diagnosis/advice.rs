//! The remedies that the diagnosis gives.
//!
//! A remedy that does not work does most harm during an outage, so a system test follows each one. The test `diagnosis`
//! finds the remedies by their macro, and fails for any that `c-tests/tests/diagnosis/remedies.rs` does not list.

/// One or more sentences that tell the operator what to do, without the final full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice(String);

impl Advice {
    /// A remedy that the core or another daemon has worded. The diagnosis words its own with the macro.
    pub fn passed_on(text: impl Into<String>) -> Advice {
        Advice(text.into())
    }

    /// No remedy, because a wrong one would do harm.
    pub fn none() -> Advice {
        Advice(String::new())
    }

    /// Adds a sentence.
    #[must_use]
    pub fn and(self, next: Advice) -> Advice {
        Advice(format!("{}. {}", self.0, next.0))
    }
}

impl From<Advice> for String {
    fn from(advice: Advice) -> String {
        advice.0
    }
}

/// Words a remedy. The arguments are those of `format!`.
macro_rules! advice {
    ($($arguments:tt)+) => {
        $crate::health::diagnosis::Advice::passed_on(format!($($arguments)+))
    };
}
pub(super) use advice;
