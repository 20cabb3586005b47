//! Reading the daemon's maps.

use evensong_client::{Service, Session};
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::Value;

/// Keys that do not exist, and ends of iterations.
const NOT_EXIST: u32 = 12;
const NO_SECTIONS: u32 = 27;
const LIBRARY: u32 = 2;

/// A connection to one of the maps. Errors are `cs_error_t` values.
pub struct Maps(Session);

impl Maps {
    /// The configuration, and what services tell.
    pub fn config() -> Result<Maps, u32> {
        Session::open(Service::Cmap).map(Maps)
    }

    /// Statistics.
    pub fn figures() -> Result<Maps, u32> {
        let maps = Maps::config()?;
        maps.0.ask(Request::UseMap { map: 1 })?;
        Ok(maps)
    }

    /// For requests and events that have no function here.
    pub fn session(&self) -> &Session {
        &self.0
    }

    fn ask(&self, request: Request) -> Result<Answer, u32> {
        match self.0.ask(request)? {
            Some(ControlAnswer::Cmap(answer)) => Ok(answer),
            _ => Err(LIBRARY),
        }
    }

    /// The value of a key, if there is one.
    pub fn get(&self, key: &str) -> Result<Option<Value>, u32> {
        match self.ask(Request::Get { key: key.to_owned() }) {
            Ok(Answer::Value { value }) => Ok(Some(value)),
            Err(NOT_EXIST) => Ok(None),
            Err(error) => Err(error),
            Ok(_) => Err(LIBRARY),
        }
    }

    /// The text of a key, if it has one.
    pub fn text(&self, key: &str) -> Result<Option<String>, u32> {
        Ok(self.get(key)?.and_then(|value| value.as_text().map(str::to_owned)))
    }

    /// The number of a key, if it has one.
    pub fn number(&self, key: &str) -> Result<Option<u64>, u32> {
        Ok(self.get(key)?.and_then(|value| value.as_u64()))
    }

    /// Sets a key.
    pub fn set(&self, key: &str, value: Value) -> Result<(), u32> {
        self.0.ask(Request::Set { key: key.to_owned(), value }).map(|_| ())
    }

    /// All keys that begin so, in their order. Those that vanish meanwhile may be missing.
    pub fn all(&self, prefix: &str) -> Result<Vec<(String, Value)>, u32> {
        let Answer::Iteration { iteration } = self.ask(Request::IterationStart { prefix: prefix.to_owned() })? else {
            return Err(LIBRARY);
        };
        let mut all = Vec::new();
        loop {
            match self.ask(Request::IterationNext { iteration }) {
                Ok(Answer::Item { key, value }) => all.push((key, value)),
                Ok(_) => return Err(LIBRARY),
                Err(NO_SECTIONS) => break,
                Err(error) => return Err(error),
            }
        }
        self.0.ask(Request::IterationEnd { iteration })?;
        Ok(all)
    }
}
