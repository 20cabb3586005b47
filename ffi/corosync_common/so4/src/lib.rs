//! `libcorosync_common.so.4`: error code conversions and `cs_strerror`.

extern crate evensong_corosync_common;
