//! The place of an error in each response.

use proto::errorpb;
use proto::kvrpcpb::{
    KeyError, KvPair, RawBatchDeleteResponse, RawBatchGetResponse, RawBatchPutResponse,
    RawBatchScanResponse, RawCasResponse, RawChecksumResponse, RawDeleteRangeResponse,
    RawDeleteResponse, RawGetKeyTtlResponse, RawGetResponse, RawPutResponse, RawScanResponse,
};

use crate::{Error, Result};

/// A response with fields for errors.
pub trait Response: Default {
    /// Reports that the request went to the wrong region.
    fn set_region_error(&mut self, error: errorpb::Error);
    /// Reports, as text for people, why the request is invalid.
    fn set_error(&mut self, text: String);
}

/// Returns the response to send. Errors that the client must see in the response are moved into it.
///
/// # Errors
/// Local failures, and an answer that is too large. The server turns them into a gRPC status.
pub fn respond<R: Response>(result: Result<R>) -> Result<R> {
    let mut response = R::default();
    match result {
        Err(Error::Region(error)) => response.set_region_error(*error),
        Err(Error::AnswerTooLarge { limit }) => return Err(Error::AnswerTooLarge { limit }),
        Err(error) if error.is_deterministic() => response.set_error(error.to_string()),
        other => return other,
    }
    Ok(response)
}

macro_rules! text_errors {
    ($($response:ty),+) => {
        $(impl Response for $response {
            fn set_region_error(&mut self, error: errorpb::Error) {
                self.region_error = Some(error);
            }

            fn set_error(&mut self, text: String) {
                self.error = text;
            }
        })+
    };
}

text_errors!(
    RawGetResponse,
    RawPutResponse,
    RawDeleteResponse,
    RawGetKeyTtlResponse,
    RawBatchPutResponse,
    RawBatchDeleteResponse,
    RawDeleteRangeResponse,
    RawCasResponse,
    RawChecksumResponse
);

// These three have no `error` field. As in TiKV, the response then has a single pair, which carries
// the text.
macro_rules! pair_errors {
    ($($response:ty: $pairs:ident),+) => {
        $(impl Response for $response {
            fn set_region_error(&mut self, error: errorpb::Error) {
                self.region_error = Some(error);
            }

            fn set_error(&mut self, text: String) {
                let error = KeyError { abort: text, ..Default::default() };
                self.$pairs = vec![KvPair { error: Some(error), ..Default::default() }];
            }
        })+
    };
}

pair_errors!(RawBatchGetResponse: pairs, RawScanResponse: kvs, RawBatchScanResponse: kvs);
