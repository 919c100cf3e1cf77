// The commit log in a DynamoDB table. Each log item is one table item with the key "_hansa/<cluster id>/<item name>",
// so that the table can be shared with zot and with other clusters. The table needs a partition key of type string and
// no sort key. It must not be a global table, because conditional writes are atomic only within one region.
//
// Permissions: DescribeTable, GetItem, PutItem and DeleteItem, and CreateTable if the table is missing.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/io/task.h"
#include "base/result.h"
#include "net/cloud/driver_ports.h"
#include "store/meta/dynamodb/client.h"
#include "store/meta/log/commit_log.h"

namespace hansa::meta::dynamodb {

// Only a new cluster may create its table. For an existing cluster, a missing table is a wrong setting or a lost log.
// With `fail_later`, open() makes no request, and the first use of the log checks the table.
enum class MissingTable : std::uint8_t { create, fail, fail_later };

// Checks the table and waits until it is usable. Several nodes may create it concurrently. Fails with
// ErrorCode::invalid if the table is missing or unsuitable.
io::Task<Result<std::unique_ptr<log::CommitLog>>> open(cloud::DriverPorts ports, Settings settings,
                                                       std::string cluster_id, MissingTable missing);

}  // namespace hansa::meta::dynamodb
