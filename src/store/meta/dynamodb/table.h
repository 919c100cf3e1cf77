// Finds or creates the table of the commit log, and checks that the log can use it.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "base/io/task.h"
#include "base/result.h"
#include "store/meta/dynamodb/client.h"
#include "store/meta/dynamodb/table_log.h"

namespace hansa::meta::dynamodb {

// The attribute that holds the value of a log item.
inline constexpr const char* value_attribute = "HansaValue";

// Returns the name of the partition key, given the "Table" of a DescribeTable result. Fails with ErrorCode::invalid if
// the log cannot use the table.
Result<std::string> partition_key_of(const nlohmann::json& table);

// Waits until the table is usable, and returns the name of its partition key.
io::Task<Result<std::string>> prepare_table(Client& client, Settings settings, MissingTable missing);

// Names the table and its setting in an error. A missing table becomes ErrorCode::invalid.
Error table_error(Error error, const Settings& settings);

}  // namespace hansa::meta::dynamodb
