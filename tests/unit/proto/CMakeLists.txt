muster_unit("muster_proto;sweep" json/json wire/vectors)
muster_unit(json_reference json/json_parse)
muster_unit(muster_proto base/text/utf8 base/value_cut base/wire_read wire/msg wire/wire)
muster_unit(
  muster_base
  base/blob base/buf base/crc32c base/err base/heap base/histogram base/map base/os/log_line
  base/os/signals
  base/os/notify base/text/encoding_detect base/text/error_normalize base/text/nearest
  base/text/search base/text/text model/access model/backoff model/job_state model/rate)
muster_unit(muster_conn conn/curve conn/inflow conn/transport)
muster_unit(muster_settings settings/yaml/yaml)
