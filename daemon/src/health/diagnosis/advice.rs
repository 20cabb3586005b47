//! The advice of a problem, which consists of [`Remedy`] sentences.

pub use evensong_core::health::Remedy;

/// One or more sentences that tell the operator what to do, without the final full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice(String);

impl Advice {
    /// Words a remedy.
    pub fn new(remedy: Remedy<'_>) -> Advice {
        Advice(remedy.to_string())
    }

    /// A remedy that the core or another daemon has already worded.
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
