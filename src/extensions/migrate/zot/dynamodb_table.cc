#include <nlohmann/json.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "base/crypto/base64.h"
#include "extensions/migrate/zot/remote_tables.h"

namespace hansa::importer::zot {
namespace {

// An attribute is an object whose only key names its type, such as {"S": "text"}.
std::optional<std::string> attribute_text(const nlohmann::json& item, const std::string& name, const char* type) {
  const auto attribute = item.find(name);
  if (attribute == item.end()) return std::nullopt;
  const auto value = attribute->find(type);
  if (value == attribute->end() || !value->is_string()) return std::nullopt;
  return value->get<std::string>();
}

// Removes the type names from maps, lists and strings. Other values become null. DynamoDB nests at most 32 levels.
nlohmann::json without_types(const nlohmann::json& attribute) {
  if (attribute.contains("S")) return attribute["S"];
  const char* const container = attribute.contains("M") ? "M" : "L";
  if (!attribute.contains(container)) return nullptr;
  nlohmann::json plain = attribute[container];
  for (nlohmann::json& element : plain) element = without_types(element);
  return plain;
}

std::optional<std::string> record_value(const nlohmann::json& item, const std::string& name) {
  if (item.contains(name) && item[name].contains("M")) return without_types(item[name]).dump();
  return attribute_text(item, name, "B").and_then(crypto::base64_decode);
}

class DynamoDbTable final : public RecordSource {
 public:
  DynamoDbTable(std::unique_ptr<meta::dynamodb::Client> client, std::string table, std::string attribute)
      : client_(std::move(client)), table_(std::move(table)), attribute_(std::move(attribute)) {}

  std::string location() const override { return "the DynamoDB table " + table_; }

  io::Task<Result<std::vector<Record>>> next() override {
    std::vector<Record> records;
    while (records.empty() && !finished_) {
      nlohmann::json input = {{"TableName", table_}, {"ConsistentRead", true}};
      if (!last_key_.is_null()) input["ExclusiveStartKey"] = last_key_;
      auto page = co_await client_->call("Scan", std::move(input));
      if (!page && page.error().code == ErrorCode::not_found) break;
      if (!page) co_return std::move(page).error();
      last_key_ = (*page)["LastEvaluatedKey"];
      finished_ = last_key_.is_null();
      for (const auto& item : (*page)["Items"]) {
        auto key = attribute_text(item, "TableKey", "S");
        auto value = record_value(item, attribute_);
        if (key && value) records.push_back({*std::move(key), *std::move(value)});
      }
    }
    co_return records;
  }

 private:
  const std::unique_ptr<meta::dynamodb::Client> client_;
  const std::string table_;
  const std::string attribute_;
  nlohmann::json last_key_;
  bool finished_ = false;
};

}  // namespace

std::unique_ptr<RecordSource> dynamodb_table(std::unique_ptr<meta::dynamodb::Client> client, std::string table,
                                             std::string attribute) {
  return std::make_unique<DynamoDbTable>(std::move(client), std::move(table), std::move(attribute));
}

}  // namespace hansa::importer::zot
