//! Requests, answers and events of the control services: all services except cpg and evs.
//!
//! All their requests are synchronous, except for `saf::Request::Publish`. Each request, answer and event has a 16-bit
//! number. A request or an event carries it as the kind of its record, and the high byte of that kind is the service's
//! number. An answer carries its number in its first two bytes. Each service declares its requests, answers and events
//! in a file beside this one (see `coded.rs` for the layout).

use super::coded::Coded;
#[cfg(feature = "test-service")]
use super::counter;
use super::layout::{Service, KIND_JUMP};
use super::{cfg, cmap, pload, quorum, saf, votequorum};
use crate::cursor::{DecodeError, Fault, Order, Reader, Writer};

/// The maximum size of a request's fields, in bytes. It is well above a cmap key plus the largest value. SA Forum
/// requests have a higher limit.
pub const ARGUMENTS_MAX: u32 = 32 * 1024;

/// Declares an enum with one variant for each service.
macro_rules! by_service {
    ($(#[$about:meta])* $name:ident of $part:ident: $($(#[$gate:meta])? $service:ident in $module:ident),+ $(,)?) => {
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the names are the services'")]
        pub enum $name {
            $( $(#[$gate])? $service($module::$part) ),+
        }

        $(
            $(#[$gate])?
            impl From<$module::$part> for $name {
                fn from(part: $module::$part) -> $name {
                    $name::$service(part)
                }
            }
        )+

        impl $name {
            /// The service that it belongs to.
            pub fn service(&self) -> Service {
                match self {
                    $( $(#[$gate])? $name::$service(_) => Service::$service ),+
                }
            }

            /// Its number: the record kind of a request or an event, or the first 16 bits of an encoded answer.
            pub fn kind(&self) -> u16 {
                match self {
                    $( $(#[$gate])? $name::$service(part) => part.kind() ),+
                }
            }

            /// The number of bytes to allocate for its fields.
            pub fn fields_size_hint(&self) -> usize {
                match self {
                    $( $(#[$gate])? $name::$service(part) => part.fields_size_hint() ),+
                }
            }

            /// Appends its fields.
            pub fn write_fields(&self, writer: &mut Writer<'_>) {
                match self {
                    $( $(#[$gate])? $name::$service(part) => part.write_fields(writer) ),+
                }
            }

            /// Decodes the fields of the variant with this `kind`.
            pub fn read_fields(service: Service, kind: u16, reader: &mut Reader<'_>) -> Result<$name, DecodeError> {
                let bad = reader.error("kind", Fault::Value);
                let part = match service {
                    $(
                        $(#[$gate])?
                        Service::$service => $module::$part::read_fields(kind, reader)?.map($name::$service),
                    )+
                    _ => None,
                };
                part.ok_or(bad)
            }
        }
    };
}

by_service!(
    /// A request.
    ControlRequest of Request: Cmap in cmap, Cfg in cfg, Quorum in quorum, Pload in pload, Votequorum in votequorum,
    Saf in saf, #[cfg(feature = "test-service")] Counter in counter
);
by_service!(
    /// The answer to a successful request that returns data.
    ControlAnswer of Answer: Cmap in cmap, Cfg in cfg, Quorum in quorum, Votequorum in votequorum,
    Saf in saf, #[cfg(feature = "test-service")] Counter in counter
);
by_service!(
    /// An event.
    ControlEvent of Event: Cmap in cmap, Cfg in cfg, Quorum in quorum, Votequorum in votequorum, Saf in saf
);

/// The control service that requests and events of this kind belong to, if any.
pub fn service(kind: u16) -> Option<Service> {
    let service = Service::from_number(u32::from(kind >> 8))?;
    // Kind 0 would belong to cmap (service 0), but it marks a filler record.
    (!matches!(service, Service::Cpg | Service::Evs) && kind != KIND_JUMP).then_some(service)
}

impl ControlRequest {
    /// Reads a request out of its record.
    pub fn decode(kind: u16, fields: &[u8]) -> Result<ControlRequest, DecodeError> {
        let mut reader = Reader::new(fields, Order::NATIVE);
        let bad = reader.error("kind", Fault::Value);
        let request = ControlRequest::read_fields(service(kind).ok_or(bad)?, kind, &mut reader)?;
        reader.finish("arguments")?;
        Ok(request)
    }
}

impl ControlAnswer {
    /// Reads an answer out of the body of a reply to a client of `service`.
    pub fn decode(service: Service, body: &[u8]) -> Result<ControlAnswer, DecodeError> {
        let mut reader = Reader::for_client(body);
        let kind = reader.u16("kind")?;
        let answer = ControlAnswer::read_fields(service, kind, &mut reader)?;
        reader.finish("answer")?;
        Ok(answer)
    }
}

impl ControlEvent {
    /// Reads an event out of its record.
    pub fn decode(kind: u16, fields: &[u8]) -> Result<ControlEvent, DecodeError> {
        let mut reader = Reader::for_client(fields);
        let bad = reader.error("kind", Fault::Value);
        let event = ControlEvent::read_fields(service(kind).ok_or(bad)?, kind, &mut reader)?;
        reader.finish("event")?;
        Ok(event)
    }
}

/// Returns the bytes that `write` encodes, in host byte order.
pub fn fields(write: impl FnOnce(&mut Writer<'_>)) -> Vec<u8> {
    let mut out = Vec::new();
    write(&mut Writer::new(&mut out, Order::NATIVE));
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;

    fn requests() -> Vec<ControlRequest> {
        let (key, value) = ("totem.token".to_owned(), Value::U32(1000));
        vec![
            cmap::Request::Set { key: key.clone(), value }.into(),
            cmap::Request::Adjust { key: key.clone(), step: -1 }.into(),
            cmap::Request::TrackAdd { key, events: 15, mark: 7 }.into(),
            quorum::Request::Quorate.into(),
        ]
    }

    #[test]
    fn requests_round_trip_and_truncated_ones_are_rejected() {
        for request in requests() {
            let bytes = fields(|writer| request.write_fields(writer));
            assert!(bytes.len() <= request.fields_size_hint(), "{request:?}");
            assert_eq!(service(request.kind()), Some(request.service()));
            assert_eq!(ControlRequest::decode(request.kind(), &bytes), Ok(request.clone()));
            for len in 0..bytes.len() {
                assert!(ControlRequest::decode(request.kind(), &bytes[..len]).is_err(), "{request:?}, {len} bytes");
            }
        }
    }

    #[test]
    fn an_answer_decodes_only_for_its_own_service() {
        let answer = ControlAnswer::from(cmap::Answer::Value { value: Value::text("udpu") });
        let body = fields(|writer| {
            writer.u16(answer.kind());
            answer.write_fields(writer);
        });
        assert_eq!(ControlAnswer::decode(Service::Cmap, &body), Ok(answer));
        assert!(ControlAnswer::decode(Service::Cfg, &body).is_err());
    }
}
