use super::guard::{Unevaluated, evaluate, map};
use formwork_core_model::Json;
use serde_json::json;

/// The results of json-logic-engine 5.0.7, which SOAT uses, over [`data`].
const AS_IN_SOAT: &str = r#"
{"var":"l.length"} => 2
{"var":"s.length"} => 7
{"var":"s.1"} => "é"
{"var":"p.1.id"} => 2
{"var":"l.01"} => null
{"var":"o.x\\.y"} => 2
{"var":["nil","d"]} => null
{"var":["none","d"]} => "d"
{"var":["nil.a","d"]} => "d"
{"val":["o","x.y"]} => 2
{"val":"n"} => 5
{"exists":"nil"} => true
{"exists":["o","b"]} => false
{"get":[{"var":"o"},"a"]} => 1
{"get":[{"var":"o"},"b",9]} => 9
{"length":{"var":"l"}} => 2
{"length":{"var":"o"}} => 2
{"length":[[1,2,3]]} => 3
{"length":{"var":"n"}} => fails
{"keys":{"var":"o"}} => ["a","x.y"]
{"missing":["n","nil","o.b"]} => ["o.b"]
{"missing_some":[2,["n","q","r"]]} => ["q","r"]
{"missing_some":[1,["n","q"]]} => []
{"if":[{"var":"e"},1,{"var":"z"},2,3]} => 3
{"if":[false,1]} => null
{"?:":[{"var":"o"},1,2]} => 1
{"and":[1,{"var":"e"},2]} => []
{"or":[0,"","x"]} => "x"
{"??":[{"var":"nil"},{"var":"z"},1]} => 0
{"not":{"var":"z"}} => true
{"!":[{"var":"e"}]} => true
{"!!":"0"} => true
{"==":[{"var":"num"},7]} => true
{"===":[{"var":"num"},7]} => false
{"==":[null,0]} => true
{"==":["a",1]} => fails
{"!=":[1,2,1]} => true
{"!==":[1,1]} => false
{"<":[1,{"var":"n"},6]} => true
{"<=":[5,{"var":"n"},4]} => false
{"<":["10","9"]} => true
{">":[{"var":"nil"},-1]} => true
{">=":["a",null]} => false
{">":[{"var":"l"},1]} => fails
{"+":[{"var":"num"},true,null," 0x10 "]} => 24
{"+":{"var":"l"}} => 7
{"+":["a",1]} => fails
{"-":{"var":"n"}} => -5
{"-":[9,1,2]} => 6
{"*":[0.1,3]} => 0.30000000000000004
{"/":[1,4]} => 0.25
{"/":4} => 0.25
{"/":[1,0]} => fails
{"%":[-7,3]} => -1
{"max":{"var":"l"}} => 4
{"min":[2,-1.5]} => -1.5
{"max":[1,"2"]} => fails
{"max":{"var":"e"}} => fails
{"cat":["a",null,1,true,{"var":"l"},1e+21,1e-7]} => "a1true3,41e+211e-7"
{"cat":{"var":"l"}} => "34"
{"substr":[{"var":"s"},1,3]} => "éll"
{"substr":["abcdef",-4,-1]} => "cde"
{"substr":["abc",9]} => ""
{"in":["ll",{"var":"s"}]} => true
{"in":[3,{"var":"l"}]} => true
{"in":["3",{"var":"l"}]} => false
{"in":[1,null]} => false
{"merge":[{"var":"l"},5,[[6]]]} => [3,4,5,[6]]
{"merge":{"var":"p.0.t"}} => ["a"]
{"map":[{"var":"l"},{"+":[{"var":""},{"var":"../index"},{"var":"../../n"}]}]} => [8,10]
{"map":[{"var":"l"},{"val":[[2],"n"]}]} => [5,5]
{"map":[{"var":"nil"},1]} => []
{"map":[{"var":"p"},{"eachKey":{"id":{"var":"id"},"tags":{"var":"t.length"}}}]} => [{"id":1,"tags":1},{"id":2,"tags":0}]
{"map":[{"var":"p"},{"a":1,"b":2}]} => fails
{"filter":[{"var":"p"},{"var":"t"}]} => [{"id":1,"t":["a"]}]
{"all":[{"var":"e"},true]} => false
{"every":[{"var":"l"},{">":[{"var":""},2]}]} => true
{"some":[{"var":"l"},{"==":[{"var":""},4]}]} => true
{"none":[{"var":"l"},{"==":[{"var":""},4]}]} => false
{"reduce":[{"var":"l"},{"+":[{"var":"current"},{"var":"accumulator"}]},0]} => 7
{"reduce":[{"var":"l"},{"+":[{"var":"current"},{"var":"accumulator"}]}]} => 7
{"reduce":[{"var":"e"},{"+":[{"var":"current"},{"var":"accumulator"}]}]} => 0
{"reduce":[{"var":"p"},{"merge":[{"var":"accumulator"},{"var":"current.t"}]},[]]} => ["a"]
{"preserve":{"var":"n"}} => {"var":"n"}
{"pipe":[{"var":"o"},{"var":"a"},{"+":[{"var":""},{"var":"../../n"}]}]} => 6
{"try":[{"/":[1,{"var":"z"}]},{"var":"type"}]} => "NaN"
{"try":[{"throw":"mine"},{"var":"type"}]} => "mine"
{"try":[{"var":"n"},1]} => 5
{"throw":"x"} => fails
"#;

/// Where the documented results differ from that engine's.
const OUR_OWN: &str = r#"
{"!!":{"var":"zeros"}} => true
{"===":[{"var":"l"},[3,4.0]]} => true
{"!=":[{"var":"o"},null]} => true
{"cat":["o: ",{"var":"p.1"}]} => "o: {\"id\":2,\"t\":[]}"
{"var":"z.a"} => null
{"==":["a",true]} => false
{"==":["true",true]} => true
{"==":["1",true]} => false
{"!=":[false,"false"]} => false
{"!=":[{"var":"none"},""]} => false
{"==":["",null]} => true
{"in":[{"var":"e"},"admin"]} => false
{"in":[{"var":"none"},"annulled"]} => false
{"in":[5,"15"]} => false
{"in":["",""]} => true
{"in":["a",{"var":"o"}]} => false
{"missing":{"merge":["n",{"if":[false,["q"]]}]}} => []
{"missing_some":[1,["q",null]]} => ["q"]
{"all":[{"var":"o"},true]} => fails
{"reduce":[{"var":"p"},{"merge":[{"var":"accumulator"},[{"var":"current"}]]},[]]} => [{"id":1,"t":["a"]},{"id":2,"t":[]}]
"#;

fn data() -> Json {
    json!({
        "n": 5, "s": "héllo😀", "z": 0, "nil": null, "l": [3, 4], "e": [], "o": { "a": 1, "x.y": 2 },
        "p": [{ "id": 1, "t": ["a"] }, { "id": 2, "t": [] }], "num": "7", "zeros": [0],
    })
}

#[test]
fn every_operator_gives_its_result() {
    let mut wrong = Vec::new();
    let all = [AS_IN_SOAT, OUR_OWN].concat();
    for (logic, expected) in all.lines().filter_map(|line| line.split_once(" => ")) {
        let found = evaluate(&serde_json::from_str(logic).expect("JSON"), &data(), false);
        if found.as_ref().ok() != serde_json::from_str::<Json>(expected).ok().as_ref() {
            wrong.push(format!("{logic}: {found:?}, not {expected}"));
        }
    }
    assert_eq!(wrong, [""; 0]);
    for operator in super::OPERATORS {
        assert!(all.contains(&format!("{{\"{}\":", operator.name)), "{} is not tried", operator.name);
    }
}

#[test]
fn only_a_run_reads_result_of_a_list() {
    let logic = json!({ "var": "l.result.1" });
    assert_eq!([true, false].map(|in_run| evaluate(&logic, &data(), in_run)), [Ok(json!(4)), Ok(Json::Null)]);
}

#[test]
fn what_grows_without_bound_is_stopped_and_a_long_sum_is_not() {
    let data = json!({ "l": vec![1; 50_000] });
    let reduce = |body: Json, first: Json| json!({ "reduce": [{ "var": "l" }, body, first] });
    let carried = || json!({ "var": "accumulator" });
    let sum = reduce(json!({ "+": [carried(), { "var": "current" }] }), json!(0));
    assert_eq!(evaluate(&sum, &data, false), Ok(json!(50_000)));
    let doubling = reduce(json!({ "cat": [carried(), carried()] }), json!("x"));
    for endless in [reduce(json!([carried()]), json!(0)), json!({ "try": [doubling, 1] })] {
        assert_eq!(evaluate(&endless, &data, false), Err(Unevaluated::TooCostly), "{endless}");
    }
}

#[test]
fn the_expressions_of_a_mapping_share_one_budget() {
    let data = json!({ "s": "x".repeat(1 << 20) });
    let copies = |count: usize| map(&json!(vec![json!({ "var": "s" }); count]), &data, false).map(drop);
    assert_eq!([copies(2), copies(100)], [Ok(()), Err(Unevaluated::TooCostly)]);
}
