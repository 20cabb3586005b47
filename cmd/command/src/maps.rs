//! Reading the daemon's maps.

use evensong_connection::{Service, Session};
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Status, Value};

/// A connection to one of the maps. Errors are `cs_error_t` values.
pub struct Maps(Session);

impl Maps {
    /// The configuration, and what services tell.
    pub fn config() -> Result<Maps, Status> {
        Session::open(Service::Cmap).map(Maps)
    }

    /// Statistics.
    pub fn figures() -> Result<Maps, Status> {
        let maps = Maps::config()?;
        maps.0.ask(Request::UseMap { map: 1 })?;
        Ok(maps)
    }

    /// For requests and events that have no function here.
    pub fn session(&self) -> &Session {
        &self.0
    }

    fn ask(&self, request: Request) -> Result<Answer, Status> {
        match self.0.ask(request)? {
            Some(ControlAnswer::Cmap(answer)) => Ok(answer),
            _ => Err(Status::Library),
        }
    }

    /// The value of a key, if there is one.
    pub fn get(&self, key: &str) -> Result<Option<Value>, Status> {
        match self.ask(Request::Get { key: key.to_owned() }) {
            Ok(Answer::Value { value }) => Ok(Some(value)),
            Err(Status::NotExist) => Ok(None),
            Err(error) => Err(error),
            Ok(_) => Err(Status::Library),
        }
    }

    /// The text of a key, if it has one.
    pub fn text(&self, key: &str) -> Result<Option<String>, Status> {
        Ok(self.get(key)?.and_then(|value| value.as_text().map(str::to_owned)))
    }

    /// The number of a key, if it has one.
    pub fn number(&self, key: &str) -> Result<Option<u64>, Status> {
        Ok(self.get(key)?.and_then(|value| value.as_u64()))
    }

    /// Sets a key.
    pub fn set(&self, key: &str, value: Value) -> Result<(), Status> {
        self.0.ask(Request::Set { key: key.to_owned(), value }).map(|_| ())
    }

    /// All keys that begin so, in their order. Those that vanish meanwhile may be missing.
    pub fn all(&self, prefix: &str) -> Result<Vec<(String, Value)>, Status> {
        let Answer::Iteration { iteration } = self.ask(Request::IterationStart { prefix: prefix.to_owned() })? else {
            return Err(Status::Library);
        };
        let mut all = Vec::new();
        loop {
            match self.ask(Request::IterationNext { iteration }) {
                Ok(Answer::Item { key, value }) => all.push((key, value)),
                Ok(_) => return Err(Status::Library),
                Err(Status::NoSections) => break,
                Err(error) => return Err(error),
            }
        }
        self.0.ask(Request::IterationEnd { iteration })?;
        Ok(all)
    }
}
