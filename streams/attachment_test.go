package streams_test

import (
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
)

type (
	textContext = streams.Context[string, string]
	textReader  = streams.TableReader[string, string]
	textRecord  = streams.Record[string, string]
)

// answering adds a processor that replaces the value of each record of a stream with f's result.
func answering(s textStream, f func(*textContext, textRecord) string, opts ...streams.Option) {
	streams.ProcessValues(s, func(c *textContext) streams.Processor[string, string] {
		return func(r textRecord) error {
			r.Value = f(c, r)
			c.Forward(r)
			return nil
		}
	}, opts...).To("out")
}

func listValues[K any](entries iter.Seq2[K, string]) (all string) {
	for _, value := range entries {
		all += value
	}
	return all
}

func listWindows(entries iter.Seq2[streams.Windowed[string], string]) (all string) {
	for k, value := range entries {
		all += fmt.Sprintf("%s[%d,%d]%s", k.Key, k.Start.UnixMilli(), k.End.UnixMilli(), value)
	}
	return all
}

func TestProcessorsReadTables(t *testing.T) {
	runScenarios(t, []scenario{
		{"stored, computed, versioned and global", func(b *streams.Builder) {
			in, stored, global := from(b, "in"), table(b, "t"), streams.FromGlobalTable[string, string](b, "g")
			computed := streams.MapTable(stored, func(_, value string) string { return strings.ToUpper(value) })
			versioned := streams.FromTable[string, string](b, "v", streams.Versioned(day))
			answering(in, func(c *textContext, r textRecord) (all string) {
				for _, readable := range []*textReader{stored.In(c), computed.In(c), versioned.In(c), global.In(c)} {
					if value, found := readable.Get(r.Key); found {
						all += value
					}
				}
				return all + "/" + listValues(stored.In(c).All()) + "/" + listValues(global.In(c).Range("b", "c"))
			}, streams.Tables(stored, computed, versioned, global))
		}, []string{
			"in a=?@1 -> a=//@1", "t a=x@2", "t b=y@2", "v a=v@5", "v a=old@4", "g a=1@2", "g b=2@2", "g d=3@2",
			"in a=?@6 -> a=xXv1/xy/2@6", "t a=null@7", "g a=null@7", "in a=?@8 -> a=v/y/2@8",
		}},
	})
}

func TestAProcessorWithATableNeedsItsPartitions(t *testing.T) {
	nothing := func(*textContext, textRecord) string { return "" }
	b := streams.NewBuilder()
	answering(streams.SelectKey(from(b, "in"), concat), nothing, streams.Tables(table(b, "t")))
	_, err := streams.New(b, streams.Config{ApplicationID: "app", Brokers: []string{"localhost:9092"}})
	expectError(t, err, "call Repartition")

	c := startCluster(t)
	b = streams.NewBuilder()
	answering(from(b, "lines"), nothing, streams.Tables(table(b, "word-counts")))
	expectError(t, c.run(b, c.config()), "lines has 4 and word-counts has 2")
}

func TestProcessorsHaveWindowAndSessionStores(t *testing.T) {
	runScenarios(t, []scenario{
		{"windows", func(b *streams.Builder) {
			store := streams.NewWindowStore[string, string](b, "s", 5*ms, time.Minute)
			answering(from(b, "in"), func(c *textContext, r textRecord) string {
				windows := store.In(c)
				switch before, _ := windows.Get(r.Key, r.Time); r.Value {
				case "all":
					return listWindows(windows.All())
				case "delete":
					windows.Delete(r.Key, r.Time)
				default:
					windows.Put(r.Key, r.Time, before+r.Value)
				}
				return listWindows(windows.Fetch(r.Key, r.Time.Add(-10*ms), r.Time))
			}, streams.Stores(store))
		}, []string{
			"in a=x@1 -> a=a[1,6]x@1", "in a=y@11 -> a=a[1,6]xa[11,16]y@11", "in a=z@1 -> a=a[1,6]xz@1",
			"in b=w@12 -> b=b[12,17]w@12",
			"in a=delete@11 -> a=a[1,6]xz@11", "in a=delete@999999 -> a=@999999", "in a=all@0 -> a=a[1,6]xzb[12,17]w@0",
			"in c=v@60001 -> c=c[60001,60006]v@60001", "in a=late@1 -> a=@1", "in a=all@0 -> a=b[12,17]wc[60001,60006]v@0",
		}},
		{"sessions", func(b *streams.Builder) {
			store := streams.NewSessionStore[string, string](b, "s", time.Minute)
			answering(from(b, "in"), func(c *textContext, r textRecord) string {
				sessions, merged, all := store.In(c), streams.Windowed[string]{Key: r.Key, Start: r.Time, End: r.Time}, ""
				for s, value := range sessions.Fetch(r.Key, r.Time.Add(-5*ms), r.Time.Add(5*ms)) {
					merged.Start = at(min(merged.Start.UnixMilli(), s.Start.UnixMilli()))
					merged.End = at(max(merged.End.UnixMilli(), s.End.UnixMilli()))
					all += value
					sessions.Delete(s)
				}
				sessions.Put(merged, all+r.Value)
				return listWindows(sessions.All())
			}, streams.Stores(store))
		}, []string{
			"in a=x@10 -> a=a[10,10]x@10", "in a=y@20 -> a=a[10,10]xa[20,20]y@20", "in a=z@15 -> a=a[10,20]xyz@15",
			"in a=w@4 -> a=a[4,4]wa[10,20]xyz@4", "in b=v@60010 -> b=a[10,20]xyzb[60010,60010]v@60010",
		}},
	})
}
