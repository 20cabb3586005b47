//! Conversions that the openais libraries share: their error numbers, and lengths of type `int`.

use std::ffi::c_int;

/// Converts a `cs_error_t` number to the numbering of openais's error enums. A code that openais lacks becomes the
/// closest one that it has, because its clients know no others.
pub fn error_number(number: u32) -> u32 {
    match number {
        // These codes have the same numbers in both.
        1 | 2 | 5..=12 | 14 | 30 => number,
        // CS_ERR_NAME_TOO_LONG and CS_ERR_TOO_BIG become ERR_INVALID_PARAM.
        13 | 26 => 7,
        // CS_ERR_NO_SPACE and CS_ERR_NO_RESOURCES become ERR_NO_MEMORY.
        15 | 18 => 8,
        // ERR_NOT_SUPPORTED has another number.
        19 => 20,
        // ERR_SECURITY has another number.
        100 => 29,
        // All others become ERR_LIBRARY.
        _ => 2,
    }
}

/// Converts an `int` length. A negative one becomes `usize::MAX`, which the array checks then reject.
pub fn length(number: c_int) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_maps_to_one_that_openais_defines() {
        let named = [1, 2, 5, 6, 7, 8, 9, 10, 11, 12, 14, 20, 29, 30];
        for number in 0..=128 {
            assert!(named.contains(&error_number(number)), "code {number} maps to one that openais lacks");
        }
        assert_eq!([1, 6, 9, 12, 14, 19, 100].map(error_number), [1, 6, 9, 12, 14, 20, 29]);
    }

    #[test]
    fn a_negative_length_becomes_the_maximum() {
        assert_eq!([0, 5, -1, c_int::MIN].map(length), [0, 5, usize::MAX, usize::MAX]);
    }
}
