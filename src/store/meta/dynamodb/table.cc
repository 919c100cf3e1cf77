#include "store/meta/dynamodb/table.h"

#include <chrono>
#include <optional>
#include <utility>

#include "base/io/backoff.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "net/cloud/exchange.h"

namespace hansa::meta::dynamodb {
namespace {

constexpr io::Duration table_creation_timeout = std::chrono::minutes(2);
constexpr io::Duration first_poll_interval = std::chrono::milliseconds(50);
constexpr io::Duration max_poll_interval = std::chrono::seconds(2);

// The table is the same as zot's, so that zot can still be started with the same configuration.
io::Task<Result<void>> create_table(Client& client, std::string table) {
  constexpr const char* key = "TableKey";
  Json input = {{"TableName", table}, {"BillingMode", "PAY_PER_REQUEST"}};
  input["AttributeDefinitions"][0] = {{"AttributeName", key}, {"AttributeType", "S"}};
  input["KeySchema"][0] = {{"AttributeName", key}, {"KeyType", "HASH"}};
  auto created = co_await client.call("CreateTable", std::move(input));
  if (!created && created.error().code != ErrorCode::exists) co_return std::move(created).error();
  co_return {};
}

// Returns the name of the partition key, or nullopt while the table is being created.
io::Task<Result<std::optional<std::string>>> inspect_table(Client& client, std::string name) {
  Json input = {{"TableName", name}};
  HANSA_CO_TRY(const auto output, co_await client.call("DescribeTable", std::move(input)));
  const auto& table = json_member(output, "Table");
  const std::string status = json_string(table, "TableStatus");
  if (status == "CREATING") co_return std::nullopt;
  if (status != "ACTIVE" && status != "UPDATING") {
    co_return make_error(ErrorCode::invalid,
                         "its status is \"" + cloud::quote_provider(status) + "\"; it must be ACTIVE");
  }
  HANSA_CO_TRY(std::string key, partition_key_of(table));
  co_return std::optional(std::move(key));
}

io::Task<Result<std::string>> await_table(Client& client, std::string name, MissingTable missing) {
  bool requested = false;
  io::Duration pause = first_poll_interval;
  for (io::Duration waited{}; waited < table_creation_timeout; waited += pause) {
    auto key = co_await inspect_table(client, name);
    if (key && *key) co_return std::move(**key);
    if (!key) {
      if (key.error().code != ErrorCode::not_found || missing == MissingTable::fail) co_return std::move(key).error();
      // DescribeTable is eventually consistent, so it can still miss a table that has been created.
      if (!std::exchange(requested, true)) HANSA_CO_RETURN_IF_ERROR(co_await create_table(client, name));
    }
    pause = io::doubled(pause, 1, max_poll_interval);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause));
  }
  co_return make_error(ErrorCode::unavailable, "it is still being created; start again once it is ACTIVE");
}

}  // namespace

Result<std::string> partition_key_of(const Json& table) {
  if (!json_member(table, "Replicas").empty() || !json_string(table, "GlobalTableVersion").empty()) {
    return make_error(ErrorCode::invalid,
                      "it is a global table, in which two regions can both accept a write of the same log entry; use a "
                      "table without replicas");
  }
  const auto& schema = json_member(table, "KeySchema");
  const std::string key = schema.is_array() && schema.size() == 1 ? json_string(schema[0], "AttributeName") : "";
  for (const auto& attribute : json_member(table, "AttributeDefinitions")) {
    if (!key.empty() && key != value_attribute && json_string(attribute, "AttributeName") == key &&
        json_string(attribute, "AttributeType") == "S") {
      return key;
    }
  }
  return make_error(ErrorCode::invalid,
                    "its key is unsuitable; use a table with a partition key of type string and no sort key");
}

io::Task<Result<std::string>> prepare_table(Client& client, Settings settings, MissingTable missing) {
  auto key = co_await await_table(client, settings.table, missing);
  if (!key) co_return table_error(std::move(key).error(), settings);
  co_return key;
}

Error table_error(Error error, const Settings& settings) {
  if (error.code == ErrorCode::not_found) {
    error.code = ErrorCode::invalid;
    error.message += "; the table with the cluster's metadata is missing, so check its name and " + settings.section +
                     ".region, or restore it";
  }
  return std::move(error).with_context("the DynamoDB table \"" + settings.table + "\" (" + settings.section + "." +
                                       settings.table_key + ")");
}

}  // namespace hansa::meta::dynamodb
