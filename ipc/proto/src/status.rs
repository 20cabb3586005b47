//! Result codes: the values and names of `cs_error_t`.

macro_rules! statuses {
    ($( $(#[$doc:meta])* $variant:ident = $code:literal, $name:literal; )+) => {
        /// The result of a request.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
        #[repr(u32)]
        pub enum Status {
            $( $(#[$doc])* #[error($name)] $variant = $code, )+
        }

        impl Status {
            /// The status with this `cs_error_t` value, if there is one.
            pub const fn from_code(code: u32) -> Option<Status> {
                match code {
                    $( $code => Some(Status::$variant), )+
                    _ => None,
                }
            }

            /// The `cs_error_t` value.
            pub const fn code(self) -> u32 {
                self as u32
            }

            /// The C name, such as `CS_ERR_TRY_AGAIN`.
            pub const fn name(self) -> &'static str {
                match self {
                    $( Status::$variant => $name, )+
                }
            }
        }
    };
}

statuses! {
    /// Success.
    Ok = 1, "CS_OK";
    /// The daemon is gone, or an internal error occurred.
    Library = 2, "CS_ERR_LIBRARY";
    /// The version is not supported.
    Version = 3, "CS_ERR_VERSION";
    /// A required callback was not given.
    Init = 4, "CS_ERR_INIT";
    /// The daemon did not reply in time.
    Timeout = 5, "CS_ERR_TIMEOUT";
    /// The same call may succeed later.
    TryAgain = 6, "CS_ERR_TRY_AGAIN";
    /// An argument is invalid.
    InvalidParam = 7, "CS_ERR_INVALID_PARAM";
    /// Out of memory, or the map is full.
    NoMemory = 8, "CS_ERR_NO_MEMORY";
    /// The handle is unknown, finalized, or belongs to another service.
    BadHandle = 9, "CS_ERR_BAD_HANDLE";
    /// The current state prevents the call: for example, a join or leave is in progress, or a client vetoed a shutdown.
    Busy = 10, "CS_ERR_BUSY";
    /// The user may not connect, or the key is read-only.
    Access = 11, "CS_ERR_ACCESS";
    /// The object does not exist, or the client is not a member.
    NotExist = 12, "CS_ERR_NOT_EXIST";
    /// A name is too long or otherwise invalid.
    NameTooLong = 13, "CS_ERR_NAME_TOO_LONG";
    /// The object exists, or the client is already a member.
    Exist = 14, "CS_ERR_EXIST";
    /// A buffer is too small, or a checkpoint cannot take another section.
    NoSpace = 15, "CS_ERR_NO_SPACE";
    /// The membership changed between the fragments of a message, or a blocked SA Forum call was cancelled.
    Interrupt = 16, "CS_ERR_INTERRUPT";
    /// The node is unknown.
    NameNotFound = 17, "CS_ERR_NAME_NOT_FOUND";
    /// A limit of the daemon is reached.
    NoResources = 18, "CS_ERR_NO_RESOURCES";
    /// The operation is not supported.
    NotSupported = 19, "CS_ERR_NOT_SUPPORTED";
    /// The operation is not allowed in this state.
    BadOperation = 20, "CS_ERR_BAD_OPERATION";
    /// The operation failed.
    FailedOperation = 21, "CS_ERR_FAILED_OPERATION";
    /// The request refers to an earlier ring.
    MessageError = 22, "CS_ERR_MESSAGE_ERROR";
    /// The queue is full.
    QueueFull = 23, "CS_ERR_QUEUE_FULL";
    /// The queue is not available.
    QueueNotAvailable = 24, "CS_ERR_QUEUE_NOT_AVAILABLE";
    /// The flags are invalid.
    BadFlags = 25, "CS_ERR_BAD_FLAGS";
    /// The message exceeds the size limit.
    TooBig = 26, "CS_ERR_TOO_BIG";
    /// The iteration has ended.
    NoSections = 27, "CS_ERR_NO_SECTIONS";
    /// The context is unknown.
    ContextNotFound = 28, "CS_ERR_CONTEXT_NOT_FOUND";
    /// The call names too many groups.
    TooManyGroups = 30, "CS_ERR_TOO_MANY_GROUPS";
    /// A security check failed.
    Security = 100, "CS_ERR_SECURITY";
}
