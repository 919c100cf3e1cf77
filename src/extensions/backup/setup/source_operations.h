// The operations through which a command uses the backup::Source of a running server (served_source.h). See
// host/api/admin/operation.h.
#pragma once

#include <cstdint>

#include "extensions/backup/access/answers.h"
#include "extensions/backup/entry.h"
#include "host/api/admin/operation.h"

namespace hansa::backup {

void for_fields(Is<BlobEntry> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("size", self.size);
}

}  // namespace hansa::backup

namespace hansa::requests {

struct BackupSnapshot {
  bool from_view = false;
};
void for_fields(Is<BackupSnapshot> auto& self, auto field) {
  field.sparse("fromView", self.from_view, {"Read the node's view as it is, which needs no quorum."});
}

struct CompleteBackup {
  std::uint64_t created_ms = 0;
  std::uint64_t generation = 0;
};
void for_fields(Is<CompleteBackup> auto& self, auto field) {
  field("createdMs", self.created_ms, {"The Unix time of its snapshot."});
  field("generation", self.generation);
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, api::BinaryAnswer> hold_blobs{{
    .id = "holdBlobs",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/local/backup/hold",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Keeps garbage collection from deleting blobs until the client closes the connection.",
    .details = "The response has newlines without an end.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::BackupSnapshot, api::BinaryAnswer> read_backup_snapshot{{
    .id = "readBackupSnapshot",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/local/backup/snapshot",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "The records and the list of blobs at one revision.",
    .details = "The response has the entries of docs/design/backup.md.",
}};

inline constexpr api::Operation<backup::BlobEntry, api::BinaryAnswer> read_backup_blob{{
    .id = "readBackupBlob",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/local/backup/blob",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "A blob of the snapshot, even if it has been deleted since.",
    .details = "The connection closes early if the content is damaged.",
}};

inline constexpr api::Operation<backup::BlobEntry, answers::StoredBlobSize> read_backup_blob_size{{
    .id = "readBackupBlobSize",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/local/backup/blob-size",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "The stored size of a blob, which can differ from the size that a manifest declares.",
}};

inline constexpr api::Operation<requests::CompleteBackup, api::Nothing> record_backup{{
    .id = "recordBackup",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/local/backup/complete",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Records a complete backup, whose age the status and the metrics then show.",
    .input = api::Input::query,
}};

}  // namespace hansa::operations
