//! The messages between a client and stores, as one type for each direction.

use prost::Message as _;
use proto::errorpb;
use proto::kvrpcpb::{self, Context};

macro_rules! calls {
    ($($name:ident $method:literal $request:ident $response:ident;)+) => {
        /// A request to a store.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Request {
            $($name(kvrpcpb::$request),)+
        }

        /// A response of a store.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Response {
            $($name(kvrpcpb::$response),)+
        }

        impl Request {
            /// Returns the name of the RPC in `tikvpb.Tikv`.
            pub fn method(&self) -> &'static str {
                match self {
                    $(Request::$name(_) => $method,)+
                }
            }

            /// Returns the encoded message.
            pub fn encode(&self) -> Vec<u8> {
                match self {
                    $(Request::$name(request) => request.encode_to_vec(),)+
                }
            }

            /// Returns the context: the region and its epoch, and the peer that should answer.
            pub fn context(&self) -> Context {
                let context = match self {
                    $(Request::$name(request) => &request.context,)+
                };
                context.clone().unwrap_or_default()
            }

            pub(super) fn set_context(&mut self, context: Context) {
                match self {
                    $(Request::$name(request) => request.context = Some(context),)+
                }
            }
        }

        impl Response {
            /// Decodes the response to an RPC. Returns `None` if the name is unknown or the bytes
            /// are invalid.
            pub fn decode(method: &str, bytes: &[u8]) -> Option<Response> {
                match method {
                    $($method => kvrpcpb::$response::decode(bytes).ok().map(Response::$name),)+
                    _ => None,
                }
            }

            /// Returns the region error, if there is one. The store has then done nothing.
            pub fn region_error(&self) -> Option<&errorpb::Error> {
                match self {
                    $(Response::$name(response) => response.region_error.as_ref(),)+
                }
            }
        }
    };
}

calls! {
    BatchGet "KvBatchGet" BatchGetRequest BatchGetResponse;
    Prewrite "KvPrewrite" PrewriteRequest PrewriteResponse;
    Commit "KvCommit" CommitRequest CommitResponse;
    BatchRollback "KvBatchRollback" BatchRollbackRequest BatchRollbackResponse;
    CheckTxnStatus "KvCheckTxnStatus" CheckTxnStatusRequest CheckTxnStatusResponse;
    ResolveLock "KvResolveLock" ResolveLockRequest ResolveLockResponse;
}
