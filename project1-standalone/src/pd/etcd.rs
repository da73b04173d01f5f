//! The two etcd calls that Go clients of TiKV make on PD's port.
//!
//! TiKV's PD contains an etcd server, and both answer on the same port. client-go sends some
//! requests directly to etcd. Every 10 seconds it reads the safe point of garbage collection. If it
//! has not seen a safe point for 100 seconds, it refuses to read data. Every 30 seconds it asks for
//! the members, and connects to the addresses in the answer.
//!
//! [`Etcd`] translates both calls into PD calls. So it works with every PD of the course and has no
//! state of its own. Only the key [`SAFE_POINT_KEY`] can exist, and it exists after the first safe
//! point was set. Its value is the timestamp in decimal digits.
//!
//! Left out: writes, watches, leases, and the revisions of etcd's history.

use std::sync::Arc;

use proto::etcdserverpb::cluster_server::{Cluster, ClusterServer};
use proto::etcdserverpb::kv_server::{Kv, KvServer};
use proto::etcdserverpb::{
    Member, MemberListRequest, MemberListResponse, RangeRequest, RangeResponse, ResponseHeader,
};
use proto::meta_storagepb::meta_storage_server::{MetaStorage, MetaStorageServer};
use proto::meta_storagepb::{GetRequest, GetResponse};
use proto::mvccpb::KeyValue;
use proto::pdpb::pd_server::{Pd, PdServer};
use proto::pdpb::{self, GetGcStateRequest, GetMembersRequest, RequestHeader};
use tonic::{Request, Response, Status};

use crate::server::{GrpcService, MAX_REQUEST_LEN, ServiceRouter};

/// The key under which client-go expects the safe point of garbage collection.
pub const SAFE_POINT_KEY: &[u8] = b"/tidb/store/gcworker/saved_safe_point";

/// Returns one service for one port, with the calls of PD and the two etcd calls.
pub fn with_etcd<P: Pd>(pd: P) -> impl GrpcService {
    shared_with_etcd(Arc::new(pd))
}

/// Works like [`with_etcd`], for a PD that has other users.
pub(crate) fn shared_with_etcd<P: Pd>(pd: Arc<P>) -> impl GrpcService {
    let etcd = Arc::new(Etcd { pd: pd.clone() });
    ServiceRouter {
        takes: |path| path.starts_with("/etcdserverpb.KV/"),
        first: KvServer::from_arc(etcd.clone()),
        second: ServiceRouter {
            takes: |path| path.starts_with("/etcdserverpb.Cluster/"),
            first: ClusterServer::from_arc(etcd.clone()),
            second: ServiceRouter {
                takes: |path| path.starts_with("/meta_storagepb."),
                first: MetaStorageServer::from_arc(etcd),
                second: PdServer::from_arc(pd).max_decoding_message_size(MAX_REQUEST_LEN),
            },
        },
    }
}

/// Returns true if `path` is the path of a call that [`with_etcd`] serves.
pub fn for_pd(path: &str) -> bool {
    ["/pdpb.PD/", "/etcdserverpb.", "/meta_storagepb."].iter().any(|start| path.starts_with(start))
}

/// etcd's calls, implemented with the calls of a PD.
struct Etcd<P> {
    pd: Arc<P>,
}

impl<P: Pd> Etcd<P> {
    async fn members(&self) -> Result<(u64, Vec<pdpb::Member>), Status> {
        let answer = self.pd.get_members(Request::new(GetMembersRequest::default())).await?;
        let answer = answer.into_inner();
        Ok((answer.header.map_or(0, |header| header.cluster_id), answer.members))
    }

    /// Returns the transaction safe point, or 0 if none was ever set.
    async fn safe_point(&self, cluster_id: u64) -> Result<u64, Status> {
        let header = Some(RequestHeader { cluster_id, ..Default::default() });
        let request = Request::new(GetGcStateRequest { header, ..Default::default() });
        let answer = self.pd.get_gc_state(request).await?.into_inner();
        match answer.header.and_then(|header| header.error) {
            Some(error) => Err(Status::unavailable(error.message)),
            None => Ok(answer.gc_state.map_or(0, |state| state.txn_safe_point)),
        }
    }
}

/// Returns true if the request asks for `key`, by etcd's rules for the end of a range.
fn asks_for(request: &RangeRequest, key: &[u8]) -> bool {
    match &request.range_end[..] {
        b"" => request.key == key,
        b"\0" => request.key <= key,
        end => request.key <= key && key < end,
    }
}

#[tonic::async_trait]
impl<P: Pd> Kv for Etcd<P> {
    async fn range(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Response<RangeResponse>, Status> {
        let (cluster_id, _) = self.members().await?;
        let mut kvs = Vec::new();
        if asks_for(request.get_ref(), SAFE_POINT_KEY) {
            let safe_point = self.safe_point(cluster_id).await?;
            if safe_point > 0 {
                let value = safe_point.to_string().into();
                kvs.push(KeyValue { key: SAFE_POINT_KEY.into(), value });
            }
        }
        let header = Some(ResponseHeader { cluster_id });
        let count = i64::from(!kvs.is_empty());
        Ok(Response::new(RangeResponse { header, kvs, count }))
    }
}

/// PD's registry of further services is a part of its etcd. There are no such services.
#[tonic::async_trait]
impl<P: Pd> MetaStorage for Etcd<P> {
    async fn get(&self, _: Request<GetRequest>) -> Result<Response<GetResponse>, Status> {
        Ok(Response::new(GetResponse {}))
    }
}

#[tonic::async_trait]
impl<P: Pd> Cluster for Etcd<P> {
    async fn member_list(
        &self,
        _: Request<MemberListRequest>,
    ) -> Result<Response<MemberListResponse>, Status> {
        let (cluster_id, members) = self.members().await?;
        let members = members.into_iter().map(|member| Member {
            id: member.member_id,
            name: member.name,
            peer_urls: member.peer_urls,
            client_urls: member.client_urls,
        });
        let header = Some(ResponseHeader { cluster_id });
        Ok(Response::new(MemberListResponse { header, members: members.collect() }))
    }
}
