// The only place that spells the keys of the metadata store; `./dev check` rejects such a literal elsewhere. A name
// that ends with '/' is a prefix. For example, the tag v1 of team/app is at "tag/team/app:v1". record_kinds.cc has the
// rules for each kind, and docs/design/commit-table.md describes the values.
//
// The names and their alphabetical order are part of the format. A restore and `hansa cluster init` write the records
// in key order, which decides whether a tombstone counts as older than a link.
//
// The list is in this layer because the stores treat some kinds specially, for example when etcd is almost full.
#pragma once

namespace hansa::meta::key_name {

// Repositories and their content.
inline constexpr const char* repository_kind = "kind/";
inline constexpr const char* link = "link/";
inline constexpr const char* manifest = "manifest/";
inline constexpr const char* tag = "tag/";
inline constexpr const char* repository = "repository/";
inline constexpr const char* format = "format";

// The activity log.
inline constexpr const char* activity = "activity/";
inline constexpr const char* activity_dropped = "activity-dropped";
inline constexpr const char* tombstone = "image-tombstone/";

// Download counts.
inline constexpr const char* pull_batch = "pulls/";
inline constexpr const char* pull_page = "pulled/";
inline constexpr const char* stats = "stats/";
inline constexpr const char* imported_pulls = "imported-pulls/";
inline constexpr const char* folded_batches = "folded-batches/";

// Conflict keys and work in progress.
inline constexpr const char* push_guard = "push-guard/";
inline constexpr const char* pushing = "pushing/";
inline constexpr const char* retention_wait = "retention-wait/";
inline constexpr const char* quota = "quota/";
inline constexpr const char* task = "task/";
inline constexpr const char* restore = "restore";
inline constexpr const char* restored_from = "restored-from";
inline constexpr const char* last_backup = "last-backup";
inline constexpr const char* read_only = "read-only-switch";
inline constexpr const char* sync = "sync/";
inline constexpr const char* incomplete = "incomplete/";
inline constexpr const char* pending_tag = "pending/";
inline constexpr const char* event = "event/";
inline constexpr const char* event_progress = "event-progress";

// What a target shares with this registry.
inline constexpr const char* push_mirror = "push-mirror/";
// Written when a site begins or ceases to follow a primary. It ends the epochs of all push mirrors.
inline constexpr const char* push_mirror_role_change = "push-mirror/role-change";

// Deleted content.
inline constexpr const char* eviction = "eviction/";
inline constexpr const char* expired_tag = "expired/";

// The metadata store and its members.
inline constexpr const char* layout = "layout";
inline constexpr const char* head = "head";
inline constexpr const char* writer = "writer/";
inline constexpr const char* alarm = "alarm/";
inline constexpr const char* tick = "tick";
inline constexpr const char* addresses = "addresses";
inline constexpr const char* bucket_cluster = "bucket-cluster";
inline constexpr const char* node = "node/";
inline constexpr const char* liveness = "liveness/";
inline constexpr const char* watermark = "watermark/";
inline constexpr const char* voter = "voter/";
inline constexpr const char* reader = "reader/";

// Where the blobs are in a bucket.
inline constexpr const char* object = "object/";
inline constexpr const char* damaged_object = "damaged/";
inline constexpr const char* trash = "trash/";
inline constexpr const char* horizon = "horizon";
inline constexpr const char* scrubbed = "scrubbed";
inline constexpr const char* adoption = "adoption/";
inline constexpr const char* adopted = "adopted/";

// Accounts.
inline constexpr const char* api_key = "account/key/";
inline constexpr const char* cache_credential = "account/cache/";
inline constexpr const char* api_key_hash = "account/key-hash/";
inline constexpr const char* user = "account/user/";
inline constexpr const char* local_user = "account/local-user/";
inline constexpr const char* local_admins = "account/local-admins";
inline constexpr const char* account_totals = "account/totals/";
inline constexpr const char* account_marks = "account/marks/";
inline constexpr const char* account_stars = "account/stars/";
inline constexpr const char* account_imported = "account/imported/";
inline constexpr const char* session = "account/session/";
inline constexpr const char* signing_keys = "account/signing-keys";
inline constexpr const char* logins_required = "account/logins-required";

// Namespaces.
inline constexpr const char* name_space = "namespace/";
inline constexpr const char* open_namespace = "namespace-open/";
inline constexpr const char* pending_namespace = "namespace-pending/";
inline constexpr const char* namespace_index = "account/namespaces";
inline constexpr const char* robot = "account/robot/";
inline constexpr const char* robot_uses = "robot-uses/";
inline constexpr const char* description = "description/";

// Keys for signatures.
inline constexpr const char* trust_key = "trust/key/";
inline constexpr const char* trust_removed = "trust/removed/";
inline constexpr const char* trust_imported = "trust/imported/";
inline constexpr const char* trust_version = "trust/version";
inline constexpr const char* trust_keyless = "trust/keyless/";

// Paired sites.
inline constexpr const char* site_members = "site/members";
inline constexpr const char* site_role = "site/role";
inline constexpr const char* site_progress = "site/progress";
inline constexpr const char* site_identity = "site/identity/";
inline constexpr const char* site_revoked = "site/revoked/";
inline constexpr const char* site_purged = "site/purged/";
inline constexpr const char* site_blob_deleted = "site/blob-deleted/";

// Vulnerability scans.
inline constexpr const char* scan_result = "scan/result/";
inline constexpr const char* scan_database = "scan/database/";
inline constexpr const char* scan_options = "scan/options";
inline constexpr const char* scan_retry = "scan/retry";
inline constexpr const char* scan_update = "scan/update";

// The common prefix of several kinds.
inline constexpr const char* any_account = "account/";

}  // namespace hansa::meta::key_name
