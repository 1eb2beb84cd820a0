package recordcmd

// RangeHelp is the part of a command's help that explains ranges.
const RangeHelp = `A range is FROM or FROM:TO, and does not include TO. Both can be start, end, an offset (1000), +N
after the start (in TO: after FROM), -N before the end, or a time (@2026-01-31T15:04, @-1h, now).
For example, start:end is everything so far, @-1h:now the last hour, and @2026-01-31:1d one day.`
