"""Writes the Parquet files of this directory with pyarrow: python write.py"""

from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq


def field(field_id: int, name: str, data_type: pa.DataType, nullable: bool = True) -> pa.Field:
    return pa.field(name, data_type, nullable, {"PARQUET:field_id": str(field_id)})


schema = pa.schema([
    field(1, "int", pa.int32(), nullable=False),
    field(2, "boolean", pa.bool_()),
    field(3, "string", pa.string()),
    field(4, "small", pa.decimal128(5, 2)),
    field(5, "medium", pa.decimal128(15, 2)),
    field(6, "micros", pa.timestamp("us", "UTC")),
    field(7, "millis", pa.timestamp("ms")),
    field(8, "time", pa.time64("us")),
    field(9, "uuid", pa.binary(16)),
    field(10, "list", pa.list_(field(11, "element", pa.struct([field(12, "x", pa.float32())])))),
    field(13, "map", pa.map_(field(14, "key", pa.string(), nullable=False), field(15, "value", pa.int32()))),
    field(16, "dropped", pa.string()),
])

rows = [
    {
        "int": -1,
        "boolean": True,
        "string": "é",
        "small": Decimal("-10.99"),
        "medium": Decimal("1234567890123.45"),
        "micros": 1,
        "millis": 2,
        "time": 3,
        "uuid": b"0123456789abcdef",
        "list": [{"x": 1.5}, None, {}],
        "map": [("k", 1), ("l", None)],
        "dropped": "x",
    },
    {"int": 2},
    {"int": 3, "boolean": False, "string": "", "list": [], "map": []},
]
table = pa.Table.from_pylist(rows * 1000, schema)

pq.write_table(table, "dictionary.parquet", compression="snappy", row_group_size=1700, store_schema=False)
pq.write_table(table, "plain.parquet", compression="gzip", use_dictionary=False, store_schema=False)
pq.write_table(
    table,
    "version2.parquet",
    compression="zstd",
    data_page_version="2.0",
    max_rows_per_page=700,
    write_page_index=True,
    store_decimal_as_integer=True,
    use_dictionary=["uuid", "small"],
    column_encoding={"int": "DELTA_BINARY_PACKED", "string": "DELTA_BYTE_ARRAY"},
    store_schema=False,
)
